// The texts about uploads that meet another file or stay incomplete: English, then French and Chinese.

export const forUploads = {
  "A file and a folder cannot both be named “{name}”. The new one gets another name, unless you leave it out.": [
    "Un fichier et un dossier ne peuvent pas s’appeler tous deux « {name} ». Le nouveau reçoit un autre nom, sauf si vous ne l’envoyez pas.",
    "文件和文件夹不能同时命名为“{name}”。除非选择不上传，否则新项目将使用其他名称。",
  ],
  "Another file of this name was stored meanwhile.": [
    "Un autre fichier de ce nom a été enregistré entre-temps.",
    "在此期间已存入另一个同名文件。",
  ],
  "Ask about each one": ["Demander pour chacun", "逐个询问"],
  "Keep both": ["Garder les deux", "两者都保留"],
  "Replace it": ["Le remplacer", "替换它"],
  "The upload to “{folder}” is incomplete. {count, plural, one {# file was not sent:} other {# files were not sent, such as}} “{name}”. Drop the files or the folder again.":
    [
      "L’envoi vers « {folder} » est incomplet. {count, plural, one {# fichier n’a pas été envoyé :} other {# fichiers n’ont pas été envoyés, dont}} « {name} ». Déposez de nouveau les fichiers ou le dossier.",
      "向“{folder}”的上传未完成。{count, plural, other {# 个文件未发送，其中包括}}“{name}”。请重新拖入这些文件或该文件夹。",
    ],
  "This is another file. Choose “{name}” of {size}, or cancel the upload.": [
    "Ce n’est pas le même fichier. Choisissez « {name} » de {size}, ou annulez l’envoi.",
    "这不是同一个文件。请选择大小为 {size} 的“{name}”，或取消上传。",
  ],
} satisfies Record<string, [french: string, chinese: string]>;
