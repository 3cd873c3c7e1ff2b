// The texts about shares, links and their visitors: English, then French and Chinese.

export const forSharing = {
  "Change link": ["Modifier le lien", "修改链接"],
  Dismiss: ["Masquer", "忽略"],
  "Download {name}": ["Télécharger {name}", "下载 {name}"],
  "Files and folders": ["Fichiers et dossiers", "文件和文件夹"],
  "From {name}": ["De {name}", "来自 {name}"],
  "New password": ["Nouveau mot de passe", "新密码"],
  "Ask an operator who they are.": ["Demandez à un opérateur qui ils sont.", "请向运维人员询问组管理员是谁。"],
  "Ask {name}.": ["Adressez-vous à {name}.", "请联系 {name}。"],
  "Copy link": ["Copier le lien", "复制链接"],
  "Only the managers of {name} can share its files.": [
    "Seuls les responsables de {name} peuvent partager ses fichiers.",
    "只有 {name} 的组管理员可以共享其文件。",
  ],
  "Next page": ["Page suivante", "下一页"],
  "Nobody has shared anything with you yet.": [
    "Personne n’a encore rien partagé avec vous.",
    "还没有人与您共享任何内容。",
  ],
  Open: ["Ouvrir", "打开"],
  "Partly shared": ["En partie partagé", "部分共享"],
  "Protected link": ["Lien protégé", "加密链接"],
  Protection: ["Protection", "保护方式"],
  Public: ["Public", "公开"],
  "Public link": ["Lien public", "公开链接"],
  "Remove the password": ["Retirer le mot de passe", "移除密码"],
  "Send files to {name}": ["Envoyer des fichiers à {name}", "向 {name} 发送文件"],
  "Set a password": ["Définir un mot de passe", "设置密码"],
  "Shared by {name}": ["Partagé par {name}", "由 {name} 共享"],
  "Stop sharing": ["Arrêter le partage", "停止共享"],
  "That share has ended or was changed. If it is not in this list, ask the person who shared it.": [
    "Ce partage a pris fin ou a été modifié. S’il n’est pas dans cette liste, contactez la personne qui l’a créé.",
    "该共享已结束或已被修改。如果不在此列表中，请联系共享者。",
  ],
  "The address stays the same. People who have it open keep their access for up to twelve hours after a change of the password.":
    [
      "L’adresse reste la même. Après un changement de mot de passe, les personnes qui l’ont déjà ouverte gardent leur accès jusqu’à douze heures.",
      "链接地址不变。修改密码后，已打开链接的人最多还能访问十二小时。",
    ],
  "The group will have no manager. Only an operator can then add members or name a new manager.": [
    "Le groupe n’aura plus de responsable. Seul un opérateur pourra alors ajouter des membres ou nommer un responsable.",
    "该组将没有组管理员。此后只有运维人员可以添加成员或指定新的组管理员。",
  ],
  "The links that this person has made in the group’s spaces stop working.": [
    "Les liens que cette personne a créés dans les espaces du groupe cessent de fonctionner.",
    "此人在该组空间中创建的链接将失效。",
  ],
  "There are no files here. If you expected some, ask {name}.": [
    "Il n’y a aucun fichier ici. Si vous en attendiez, contactez {name}.",
    "这里没有文件。如有疑问，请联系 {name}。",
  ],
  "This drop box is too full for this file. Tell {name}.": [
    "Cette boîte de dépôt est trop pleine pour ce fichier. Prévenez {name}.",
    "此收件箱的剩余空间不足，请通知 {name}。",
  ],
  "This file was not accepted. If you have sent one of the same name, rename it. Otherwise, tell {name}.": [
    "Ce fichier a été refusé. Si vous en avez déjà envoyé un du même nom, renommez-le. Sinon, prévenez {name}.",
    "此文件未被接受。如果您已发送过同名文件，请重命名；否则请通知 {name}。",
  ],
  Unchanged: ["Inchangé", "不变"],
  "Up one folder": ["Dossier parent", "上一级文件夹"],
  "You have not shared anything. Select a file or folder, and choose “Share”.": [
    "Vous n’avez rien partagé. Sélectionnez un fichier ou un dossier, puis « Partager ».",
    "您还没有共享任何内容。请选中文件或文件夹，然后选择“共享”。",
  ],
  "Your name": ["Votre nom", "您的姓名"],
  "{person} has shared “{name}” with you.": [
    "{person} a partagé « {name} » avec vous.",
    "{person} 与您共享了“{name}”。",
  ],
  "{person} now finds “{name}” in their own files.": [
    "{person} trouve désormais « {name} » parmi ses fichiers.",
    "{person} 现在可以在自己的文件中找到“{name}”。",
  ],
  "A file has appeared there that may be private.": [
    "Un fichier peut-être privé y est apparu.",
    "其中出现了可能属于私人的文件。",
  ],
  "After a rename, an access rule no longer protects its files.": [
    "Après un renommage, une règle d’accès ne protège plus ses fichiers.",
    "重命名后，某条访问规则不再保护其中的文件。",
  ],
  "All members of the group lose their access. The files stay with their owner.": [
    "Tous les membres du groupe perdent leur accès. Les fichiers restent chez leur propriétaire.",
    "群组的所有成员将失去访问权限，文件仍归所有者保留。",
  ],
  "Check that these files are meant to be shared. Links keep their addresses.": [
    "Vérifiez que ces fichiers doivent être partagés. Les liens gardent leur adresse.",
    "请确认这些文件可以共享。链接地址保持不变。",
  ],
  "Deleted files may be back after a failure.": [
    "Des fichiers supprimés ont pu réapparaître après une panne.",
    "故障后，已删除的文件可能重新出现。",
  ],
  "Files were recovered there after a failure.": [
    "Des fichiers y ont été récupérés après une panne.",
    "故障后有文件被恢复到此处。",
  ],
  "It has more files than were counted.": ["Tous ses fichiers n’ont pas été comptés.", "还有更多文件未被统计。"],
  "Its folder or file was renamed or deleted.": [
    "Son dossier ou son fichier a été renommé ou supprimé.",
    "其文件夹或文件已被重命名或删除。",
  ],
  "Its present path": ["Son chemin actuel", "当前路径"],
  "Other people would get access to {count, plural, one {# restored file} other {# restored files}}, through a share, a link or an access rule.":
    [
      "D’autres personnes auraient accès à {count, plural, one {# fichier restauré} other {# fichiers restaurés}}, par un partage, un lien ou une règle d’accès.",
      "其他人将可通过共享、链接或访问规则访问 {count, number} 个恢复的文件。",
    ],
  "Share all again": ["Tout partager à nouveau", "全部重新共享"],
  "Suspended shares": ["Partages suspendus", "已暂停的共享"],
  "Two sites have changed it at the same time.": [
    "Deux sites l’ont modifié en même temps.",
    "两个站点同时修改了此共享。",
  ],
  "Waiting for another site": ["En attente d’un autre site", "正在等待其他站点"],
  "What happened": ["Ce qui s’est passé", "原因"],
  "{count, plural, one {# share is} other {# shares are}} suspended until you confirm.": [
    "{count, plural, one {# partage est suspendu} other {# partages sont suspendus}} jusqu’à votre confirmation.",
    "{count, number} 个共享已暂停，等待您确认。",
  ],
  "{person} gets access to {name}: {count, plural, one {# file} other {# files}}, {size}.": [
    "{person} aura accès à {name} : {count, plural, one {# fichier} other {# fichiers}}, {size}.",
    "{person} 将可访问 {name}：{count, number} 个文件，{size}。",
  ],
} satisfies Record<string, [french: string, chinese: string]>;
