// The texts about files, their history and previews: English, then French and Chinese.

export const forFiles = {
  "Original upload": ["Envoi d’origine", "原始上传"],
  Resume: ["Reprendre", "继续"],
  "Resume all": ["Tout reprendre", "全部继续"],
  Retry: ["Réessayer", "重试"],
  "Retry all": ["Tout réessayer", "全部重试"],
} satisfies Record<string, [french: string, chinese: string]>;
