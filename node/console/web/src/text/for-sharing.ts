// The texts about shares, links and their visitors: English, then French and Chinese.

export const forSharing = {
  "Stop sharing": ["Arrêter le partage", "停止共享"],
} satisfies Record<string, [french: string, chinese: string]>;
