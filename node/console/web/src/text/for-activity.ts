// The texts of the activity page, which is loaded on demand: English, then French and Chinese.

import { translate, type Values } from "./language";

export const forActivity = {
  "another space": ["un autre espace", "其他空间"],
  "as an undo": ["par annulation", "撤销操作"],
  "Copied {count, plural, one {# file} other {# files}}": [
    "{count, plural, one {# fichier copié} other {# fichiers copiés}}",
    "复制了 {count, number} 个文件",
  ],
  "Deleted {count, plural, one {# file} other {# files}}": [
    "{count, plural, one {# fichier supprimé} other {# fichiers supprimés}}",
    "删除了 {count, number} 个文件",
  ],
  "Deletions by other programs are listed for as long as their files are in the trash.": [
    "Les suppressions faites par d’autres programmes figurent ici tant que leurs fichiers sont dans la corbeille.",
    "其他程序执行的删除，仅在文件仍位于回收站时列出。",
  ],
  "Made a link": ["Lien créé", "创建了链接"],
  Moved: ["Déplacé", "已移动"],
  "Moved {count, plural, one {# file} other {# files}}": [
    "{count, plural, one {# fichier déplacé} other {# fichiers déplacés}}",
    "移动了 {count, number} 个文件",
  ],
  "No changes were found.": ["Aucune modification n’a été trouvée.", "未找到任何更改。"],
  "Renamed {count, plural, one {# file} other {# files}}": [
    "{count, plural, one {# fichier renommé} other {# fichiers renommés}}",
    "重命名了 {count, number} 个文件",
  ],
  "Restored {count, plural, one {# file} other {# files}}": [
    "{count, plural, one {# fichier restauré} other {# fichiers restaurés}}",
    "恢复了 {count, number} 个文件",
  ],
  "Shared with {name}": ["Partagé avec {name}", "已与 {name} 共享"],
  "still running": ["en cours", "仍在进行"],
  "There were more changes than are shown here.": [
    "Il y a eu plus de modifications que cette liste n’en montre.",
    "还有更多更改未在此显示。",
  ],
  undone: ["annulé", "已撤销"],
  "Uploaded {count, plural, one {# file} other {# files}}": [
    "{count, plural, one {# fichier envoyé} other {# fichiers envoyés}}",
    "上传了 {count, number} 个文件",
  ],
  "with {count, plural, one {# other item} other {# other items}}": [
    "avec {count, plural, one {# autre élément} other {# autres éléments}}",
    "另有 {count, number} 项",
  ],
} satisfies Record<string, [string, string]>;

export function tActivity(message: keyof typeof forActivity, values?: Values): string {
  return translate(message, forActivity[message], values);
}
