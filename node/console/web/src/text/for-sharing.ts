// The texts about shares, links and their visitors: English, then French and Chinese.

export const forSharing = {
  "Download {name}": ["Télécharger {name}", "下载 {name}"],
  "Next page": ["Page suivante", "下一页"],
  "Send files to {name}": ["Envoyer des fichiers à {name}", "向 {name} 发送文件"],
  "Shared by {name}": ["Partagé par {name}", "由 {name} 共享"],
  "Stop sharing": ["Arrêter le partage", "停止共享"],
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
  "Up one folder": ["Dossier parent", "上一级文件夹"],
  "Your name": ["Votre nom", "您的姓名"],
} satisfies Record<string, [french: string, chinese: string]>;
