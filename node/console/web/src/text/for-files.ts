// The texts about files, their history and previews: English, then French and Chinese.

export const forFiles = {
  "All {count, number} entries": ["Les {count, number} entrées", "全部 {count, number} 个条目"],
  "Filter by name": ["Filtrer par nom", "按名称筛选"],
  "My files": ["Mes fichiers", "我的文件"],
  "Original upload": ["Envoi d’origine", "原始上传"],
  Resume: ["Reprendre", "继续"],
  "Resume all": ["Tout reprendre", "全部继续"],
  Retry: ["Réessayer", "重试"],
  "Retry all": ["Tout réessayer", "全部重试"],
  "Some symbols or pictures may be missing. Download the file to see everything.": [
    "Des symboles ou des images peuvent manquer. Téléchargez le fichier pour tout voir.",
    "部分符号或图片可能缺失，请下载文件查看完整内容。",
  ],
  "The first {count, number} directories": ["Les {count, number} premiers répertoires", "前 {count, number} 个目录"],
  "The first {count, number} of {total, number} columns": [
    "Les {count, number} premières colonnes sur {total, number}",
    "前 {count, number} 列，共 {total, number} 列",
  ],
  "The first {count, number} of {total, number} pages": [
    "Les {count, number} premières pages sur {total, number}",
    "前 {count, number} 页，共 {total, number} 页",
  ],
} satisfies Record<string, [french: string, chinese: string]>;
