// The texts about computers and phones: English, then French and Chinese.

export const forComputers = {
  "A deletion on {name} waits for your decision.": [
    "Une suppression sur {name} attend votre décision.",
    "{name} 上的删除操作正在等待您的决定。",
  ],
  Computers: ["Ordinateurs", "计算机"],
  "Delete for everybody": ["Supprimer pour tout le monde", "为所有人删除"],
  Disconnect: ["Déconnecter", "断开连接"],
  "Do this only if the client reports no errors. It then deletes the files that the site lacks.": [
    "Ne le faites que si le client ne signale aucune erreur. Il supprime ensuite les fichiers absents du site.",
    "仅在客户端未报告错误时执行此操作。之后它会删除站点上没有的文件。",
  ],
  "End the recovery": ["Terminer la récupération", "结束恢复"],
  "For two hours, it can delete all files that are now in the affected folder. They go to the trash.": [
    "Pendant deux heures, il pourra supprimer tous les fichiers actuels du dossier concerné. Ils iront dans la corbeille.",
    "两小时内，它可以删除相关文件夹中现有的所有文件。这些文件会进入回收站。",
  ],
  "Groups and shares": ["Groupes et partages", "组和共享"],
  "Install the Nextcloud app for Android or iOS.": [
    "Installez l’application Nextcloud pour Android ou iOS.",
    "安装 Android 或 iOS 版 Nextcloud 应用。",
  ],
  "Keep the files": ["Conserver les fichiers", "保留文件"],
  "Last contact": ["Dernier contact", "上次连接"],
  "Last refusal": ["Dernier refus", "上次被拒绝的请求"],
  "No computer has synchronised with this site.": [
    "Aucun ordinateur ne s’est synchronisé avec ce site.",
    "还没有计算机与此站点同步。",
  ],
  "No phone has been tried. The tests replay the requests of both apps.": [
    "Aucun téléphone n’a été essayé. Les tests rejouent les requêtes des deux applications.",
    "尚未在手机上试用。测试会重放这两个应用的请求。",
  ],
  "Not on this computer": ["Pas sur cet ordinateur", "不在此计算机上"],
  "On this computer": ["Sur cet ordinateur", "在此计算机上"],
  "Phone or tablet": ["Téléphone ou tablette", "手机或平板电脑"],
  Recovery: ["Récupération", "恢复"],
  "Remove {name} from this computer": ["Retirer {name} de cet ordinateur", "从此计算机移除 {name}"],
  "The app browses, downloads and uploads files, and can upload your photos. It has no search, previews, favourites or sharing here.":
    [
      "L’application parcourt, télécharge et envoie des fichiers, et peut envoyer vos photos. Elle n’offre ici ni recherche, ni aperçus, ni favoris, ni partage.",
      "该应用可以浏览、下载和上传文件，也可以上传照片。此处不支持搜索、预览、收藏和共享。",
    ],
  "The computer deletes its copy, including work that it has not uploaded yet. Move that work to another folder first. The files at the site stay.":
    [
      "L’ordinateur supprime sa copie, y compris le travail qu’il n’a pas encore envoyé. Déplacez d’abord ce travail dans un autre dossier. Les fichiers du site sont conservés.",
      "计算机会删除其副本，包括尚未上传的工作。请先将这些工作移到其他文件夹。站点上的文件不受影响。",
    ],
  "The computer fetches the remaining files again. Those that it has deleted already are in the trash.": [
    "L’ordinateur télécharge à nouveau les fichiers restants. Ceux qu’il a déjà supprimés sont dans la corbeille.",
    "计算机会重新下载其余文件。已被它删除的文件在回收站中。",
  ],
  "The computer gets a key of its own. You can choose its groups and shares under “Computers”, or disconnect it there.":
    [
      "L’ordinateur reçoit sa propre clé. Sous « Ordinateurs », vous pouvez choisir ses groupes et partages, ou le déconnecter.",
      "该计算机会获得自己的密钥。您可以在“计算机”中选择它的组和共享，或断开它的连接。",
    ],
  "This computer is deleting files of other people: {counts}.": [
    "Cet ordinateur supprime des fichiers d’autres personnes : {counts}.",
    "此计算机正在删除其他人的文件：{counts}。",
  ],
  "This deletes its access key. Its files stay on it, and work that it has not uploaded stays there.": [
    "Sa clé d’accès sera supprimée. Ses fichiers y restent, de même que le travail qu’il n’a pas envoyé.",
    "这会删除它的访问密钥。它的文件以及尚未上传的工作都会留在该计算机上。",
  ],
  "Until {time}, it uploads the files that the site has lost. Deleted files can come back.": [
    "Jusqu’au {time}, il envoie les fichiers que le site a perdus. Des fichiers supprimés peuvent réapparaître.",
    "在 {time} 之前，它会上传站点丢失的文件。已删除的文件可能会重新出现。",
  ],
  "You have lost access. The computer keeps its copy.": [
    "Vous n’y avez plus accès. L’ordinateur conserve sa copie.",
    "您已失去访问权限。计算机会保留其副本。",
  ],
  "Your access to {groups} after {time} needs a new sign-in through your institute.": [
    "Votre accès à {groups} après le {time} nécessite une nouvelle connexion via votre institut.",
    "要在 {time} 之后继续访问 {groups}，请通过您的机构重新登录。",
  ],
  "Your former personal space": ["Votre ancien espace personnel", "您以前的个人空间"],
  "{files, number} of {total, number} in {name}": [
    "{files, number} sur {total, number} dans {name}",
    "{name} 中 {total, number} 个文件里的 {files, number} 个",
  ],
} satisfies Record<string, [french: string, chinese: string]>;
