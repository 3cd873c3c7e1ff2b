// The texts about files, their history and previews: English, then French and Chinese.

export const forFiles = {
  "A space is a top folder with its own settings. Its name must be unique at this site.": [
    "Un espace est un dossier racine avec ses propres réglages. Son nom doit être unique sur ce site.",
    "空间是拥有独立设置的顶层文件夹，其名称在本站点必须唯一。",
  ],
  "a visitor": ["un visiteur", "访客"],
  "Access policy": ["Politique d’accès", "访问策略"],
  Activity: ["Activité", "动态"],
  "Advanced settings": ["Réglages avancés", "高级设置"],
  "All {count, number} entries": ["Les {count, number} entrées", "全部 {count, number} 个条目"],
  "All {count, number} stored values": [
    "Les {count, number} valeurs enregistrées",
    "全部 {count, number} 个已存储的值",
  ],
  "Also restore {count, plural, one {# file that was} other {# files that were}} deleted earlier": [
    "Restaurer aussi {count, plural, one {# fichier supprimé} other {# fichiers supprimés}} plus tôt",
    "同时恢复更早删除的 {count, number} 个文件",
  ],
  "Automatic clean-up is off.": ["Le nettoyage automatique est désactivé.", "自动清理已关闭。"],
  "by {name}": ["par {name}", "由 {name}"],
  "Changed by {name}": ["Modifié par {name}", "由 {name} 修改"],
  "Clean up automatically": ["Nettoyer automatiquement", "自动清理"],
  "Continue in the background": ["Continuer en arrière-plan", "在后台继续"],
  "Copied to {name}": ["Copié vers {name}", "已复制到 {name}"],
  "Copy {name}": ["Copier {name}", "复制 {name}"],
  "Damaged at {site}": ["Endommagé à {site}", "{site} 的副本已损坏"],
  "Damaged, and being restored": ["Endommagé, restauration en cours", "已损坏，正在恢复"],
  "Delete old versions": ["Supprimer les anciennes versions", "删除旧版本"],
  "Delete old versions after": ["Supprimer les anciennes versions après", "旧版本保留时间"],
  "deleted by {name}": ["supprimé par {name}", "由 {name} 删除"],
  "Deleted files are kept for {time}.": [
    "Les fichiers supprimés sont conservés pendant {time}.",
    "已删除的文件保留 {time}。",
  ],
  "Deleted: {name}": ["Supprimé : {name}", "已删除：{name}"],
  Destination: ["Destination", "目标位置"],
  Discard: ["Abandonner", "丢弃"],
  "Earlier versions appear here when the file is overwritten.": [
    "Les versions antérieures apparaissent ici quand le fichier est remplacé.",
    "文件被覆盖后，旧版本会显示在这里。",
  ],
  "Filter by name": ["Filtrer par nom", "按名称筛选"],
  Folders: ["Dossiers", "文件夹"],
  "Free up space": ["Libérer de l’espace", "释放空间"],
  "In the trash": ["Dans la corbeille", "在回收站中"],
  "Interactive or embedded content is not shown here.": [
    "Le contenu interactif ou intégré n’est pas affiché ici.",
    "此处不显示交互式或嵌入的内容。",
  ],
  "Into a new folder there": ["Dans un nouveau dossier à cet endroit", "放入该位置的新文件夹"],
  "It has no numbers to draw.": ["Il n’y a aucun nombre à tracer.", "没有可绘制的数值。"],
  "It has stopped because a quota is full.": [
    "L’opération s’est arrêtée, car un quota est atteint.",
    "配额已用尽，操作已停止。",
  ],
  "It has stopped because its author’s access was revoked.": [
    "L’opération s’est arrêtée, car l’accès de son auteur a été révoqué.",
    "发起者的访问权限已被撤销，操作已停止。",
  ],
  "It has stopped because of a failure of the site.": [
    "L’opération s’est arrêtée à cause d’une panne du site.",
    "因站点故障，操作已停止。",
  ],
  "It has stopped because of an access rule or a lock.": [
    "L’opération s’est arrêtée à cause d’une règle d’accès ou d’un verrou.",
    "因访问规则或锁定，操作已停止。",
  ],
  "It has stopped because the destination was shared meanwhile.": [
    "L’opération s’est arrêtée, car la destination a été partagée entre-temps.",
    "目标位置在此期间被共享，操作已停止。",
  ],
  "It is encrypted with a personal key.": ["Il est chiffré avec une clé personnelle.", "该文件使用个人密钥加密。"],
  "It was stopped.": ["L’opération a été arrêtée.", "操作已被停止。"],
  "Its data cannot be read at this site.": ["Ses données sont illisibles sur ce site.", "本站点无法读取其数据。"],
  "Keep none": ["N’en garder aucune", "不保留"],
  "Keep those begun in the last": ["Garder ceux commencés depuis moins de", "保留最近开始的上传"],
  "Keep those of the last": ["Garder celles des derniers", "保留最近"],
  "Largest files and folders": ["Fichiers et dossiers les plus volumineux", "最大的文件和文件夹"],
  "Menu of {name}": ["Menu de {name}", "{name} 的菜单"],
  "Moved to {name}": ["Déplacé vers {name}", "已移动到 {name}"],
  "My files": ["Mes fichiers", "我的文件"],
  "No name matches “{text}”.": ["Aucun nom ne correspond à « {text} ».", "没有与“{text}”匹配的名称。"],
  "Not all of {name} was searched. Open it, and search there.": [
    "La recherche dans {name} est incomplète. Ouvrez cet emplacement et relancez-la.",
    "{name} 未搜索完，请打开后在其中搜索。",
  ],
  "Old versions are deleted after {time}, except for the newest {count, number} of each file.": [
    "Les anciennes versions sont supprimées après {time}, sauf {count, plural, one {la plus récente} other {les # plus récentes}} de chaque fichier.",
    "旧版本在 {time}后删除，但每个文件保留最新的 {count, number} 个。",
  ],
  "Old versions are deleted after {time}.": [
    "Les anciennes versions sont supprimées après {time}.",
    "旧版本在 {time}后删除。",
  ],
  "Old versions of each file to keep anyway": [
    "Anciennes versions à garder pour chaque fichier",
    "每个文件始终保留的旧版本数",
  ],
  "Only numeric fields are listed": ["Seuls les champs numériques sont listés", "仅列出数值字段"],
  "Only the newest versions are shown.": [
    "Seules les versions les plus récentes sont affichées.",
    "仅显示最新的版本。",
  ],
  "Original upload": ["Envoi d’origine", "原始上传"],
  "Other people would get access to it.": ["D’autres personnes y auraient accès.", "其他人将能访问该文件。"],
  "Other people": ["D’autres personnes", "其他人"],
  "People named in the access rules, which may be everybody": [
    "Les personnes désignées par les règles d’accès, peut-être tout le monde",
    "访问规则指定的人，可能是所有人",
  ],
  "Renamed to {name}": ["Renommé en {name}", "已重命名为 {name}"],
  "replaced or deleted by {name}": ["remplacé ou supprimé par {name}", "由 {name} 替换或删除"],
  "Restored {count, plural, =0 {no files} one {# file} other {# files}}.": [
    "{count, plural, =0 {Aucun fichier restauré} one {# fichier restauré} other {# fichiers restaurés}}.",
    "已恢复 {count, number} 个文件。",
  ],
  Resume: ["Reprendre", "继续"],
  "Resume all": ["Tout reprendre", "全部继续"],
  Retry: ["Réessayer", "重试"],
  "Retry all": ["Tout réessayer", "全部重试"],
  Search: ["Rechercher", "搜索"],
  "Search all files": ["Rechercher partout", "搜索所有文件"],
  "Searching other spaces…": ["Recherche dans les autres espaces…", "正在搜索其他空间…"],
  Setting: ["Réglage", "设置项"],
  "Shares, links and versions move along within a space, but not to another space.": [
    "Les partages, les liens et les versions suivent dans un même espace, mais pas vers un autre.",
    "在同一空间内移动时，共享、链接和版本会随之移动；移到其他空间时则不会。",
  ],
  "Skipped files": ["Fichiers ignorés", "跳过的文件"],
  "Some of these are kept as old versions, and count towards the quota.": [
    "Certains sont conservés comme anciennes versions et comptent dans le quota.",
    "其中部分文件作为旧版本保留，并计入配额。",
  ],
  "Some symbols or pictures may be missing. Download the file to see everything.": [
    "Des symboles ou des images peuvent manquer. Téléchargez le fichier pour tout voir.",
    "部分符号或图片可能缺失，请下载文件查看完整内容。",
  ],
  Storage: ["Stockage", "存储空间"],
  "That includes deleted files. Current files stay.": [
    "Les fichiers supprimés en font partie. Les fichiers actuels restent.",
    "其中包括已删除的文件，当前文件不受影响。",
  ],
  "The access rules or a lock do not allow it.": [
    "Les règles d’accès ou un verrou l’interdisent.",
    "访问规则或锁定不允许此操作。",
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
  "The first {count, number} values": ["Les {count, number} premières valeurs", "前 {count, number} 个值"],
  "The owner may have earlier versions.": [
    "Le propriétaire a peut-être des versions antérieures.",
    "所有者可能有更早的版本。",
  ],
  "The picture “{name}” is not shown, because it is in another file.": [
    "L’image « {name} » n’est pas affichée, car elle se trouve dans un autre fichier.",
    "图片“{name}”位于另一个文件中，因此未显示。",
  ],
  "The site has rejected the change.": ["Le site a refusé la modification.", "站点拒绝了此更改。"],
  "The sites were last in sync on {time}.": [
    "Dernière synchronisation des sites : {time}.",
    "各站点上次同步于 {time}。",
  ],
  "The trash does not count towards the quota.": ["La corbeille ne compte pas dans le quota.", "回收站不计入配额。"],
  "The version of {time} becomes the current file. The present one stays in this list.": [
    "La version du {time} devient le fichier courant. La version actuelle reste dans cette liste.",
    "{time} 的版本将成为当前文件，现有版本会保留在此列表中。",
  ],
  "The version of {time} goes to the trash, which frees {size} of the quota.": [
    "La version du {time} passe dans la corbeille, ce qui libère {size} du quota.",
    "{time} 的版本将移入回收站，释放 {size} 配额。",
  ],
  "There are more, which were not counted.": ["Il y en a d’autres, qui n’ont pas été comptés.", "还有更多文件未计入。"],
  "There are more. Repeat this afterwards.": [
    "Il y en a d’autres. Recommencez ensuite.",
    "还有更多，请在完成后重复此操作。",
  ],
  "There are no folders in this one.": ["Ce dossier n’a pas de sous-dossier.", "此文件夹中没有子文件夹。"],
  "There is more than is shown here. “Restore many files” reaches all of it.": [
    "Tout n’est pas affiché. « Restaurer en masse » porte sur l’ensemble.",
    "未显示全部内容。“批量恢复”可处理所有文件。",
  ],
  "These people will lose access:": ["Ces personnes perdront l’accès :", "以下人员将失去访问权限："],
  "These settings are for people who know S3. You do not need them to share files or to free up space.": [
    "Ces réglages s’adressent aux personnes qui connaissent S3. Ils ne sont nécessaires ni pour partager, ni pour libérer de l’espace.",
    "这些设置供熟悉 S3 的用户使用。共享文件或释放空间无需使用它们。",
  ],
  "They go to the trash of their owner, who can restore them.": [
    "Ils passent dans la corbeille de leur propriétaire, qui peut les restaurer.",
    "它们将移入所有者的回收站，所有者可以恢复。",
  ],
  "This also applies to the old versions and deleted files that exist now.": [
    "Cela vaut aussi pour les anciennes versions et les fichiers supprimés existants.",
    "这也适用于现有的旧版本和已删除的文件。",
  ],
  "This did not work for {count, plural, one {# file} other {# files}}.": [
    "L’opération a échoué pour {count, plural, one {# fichier} other {# fichiers}}.",
    "{count, number} 个文件操作失败。",
  ],
  "This discards {count, plural, one {# upload} other {# uploads}}. One that is still running fails.": [
    "Cela abandonne {count, plural, one {# envoi} other {# envois}}. Un envoi encore en cours échouera.",
    "将丢弃 {count, number} 个上传，仍在进行的上传会失败。",
  ],
  "This moves {count, plural, one {# old version} other {# old versions}} to the trash, and frees {size}.": [
    "Cela met {count, plural, one {# ancienne version} other {# anciennes versions}} à la corbeille et libère {size}.",
    "将把 {count, number} 个旧版本移入回收站，释放 {size}。",
  ],
  "To undo an overwrite, open the file and choose “Versions”.": [
    "Pour annuler un remplacement, ouvrez le fichier et choisissez « Versions ».",
    "如需撤销覆盖，请打开文件并选择“版本”。",
  ],
  "Upload a new version": ["Envoyer une nouvelle version", "上传新版本"],
  "You can restore them from “Deleted files”. They count towards the quota until you delete old versions under “Storage”.":
    [
      "Vous pourrez les restaurer depuis « Fichiers supprimés ». Ils comptent dans le quota jusqu’à la suppression des anciennes versions dans « Stockage ».",
      "可以从“已删除的文件”中恢复。在“存储空间”中删除旧版本之前，它们仍计入配额。",
    ],
  "Your quota": ["Votre quota", "您的配额"],
  "{count, plural, one {# file is} other {# files are}} no longer there, so this cannot be undone completely.": [
    "{count, plural, one {# fichier n’est} other {# fichiers ne sont}} plus là : l’annulation sera incomplète.",
    "有 {count, number} 个文件已不在原处，因此无法完全撤销。",
  ],
  "{count, plural, one {# file is} other {# files are}} skipped.": [
    "{count, plural, one {# fichier est ignoré} other {# fichiers sont ignorés}}.",
    "跳过 {count, number} 个文件。",
  ],
  "{count, plural, one {# file was} other {# files were}} added or changed since, and will go back with the folder.": [
    "{count, plural, one {# fichier ajouté ou modifié depuis suivra} other {# fichiers ajoutés ou modifiés depuis suivront}} le dossier.",
    "此后新增或更改的 {count, number} 个文件将随文件夹一起移回。",
  ],
  "{count, plural, one {# value is} other {# values are}} outside the axis or not a number": [
    "{count, plural, one {# valeur est hors de l’axe ou n’est pas un nombre} other {# valeurs sont hors de l’axe ou ne sont pas des nombres}}",
    "{count, number} 个值超出坐标轴范围或不是数字",
  ],
  "This moves {count, plural, one {# file} other {# files}} ({size}) back.": [
    "Cela ramène {count, plural, one {# fichier} other {# fichiers}} ({size}).",
    "这将移回 {count, number} 个文件（{size}）。",
  ],
  "Keep at all centres": ["Conserver dans tous les centres", "在所有中心保存"],
  "Keep at both centres": ["Conserver dans les deux centres", "在两个中心保存"],
  "Keep at one centre": ["Conserver dans un seul centre", "仅在一个中心保存"],
  "Kept at all centres": ["Conservé dans tous les centres", "已在所有中心保存"],
  "Not kept": ["Non conservé", "未保存"],
  "Only at {site}": ["Seulement à {site}", "仅在 {site}"],
  "The files stay listed everywhere. If their own centre is unreachable, they cannot be read, and if it is lost, they are lost too.":
    [
      "Les fichiers restent listés partout. Si leur centre est injoignable, ils sont illisibles, et s’il est perdu, ils le sont aussi.",
      "文件仍会在各处列出。其所属中心无法连接时文件不可读，该中心丢失时文件也会丢失。",
    ],
  "Your quota at {site} is full": ["Votre quota à {site} est atteint", "您在 {site} 的配额已满"],
  "{safe, number} of {count, number} files safe": [
    "{safe, number} fichiers sur {count, number} en sécurité",
    "{count, number} 个文件中已有 {safe, number} 个安全",
  ],
} satisfies Record<string, [french: string, chinese: string]>;
