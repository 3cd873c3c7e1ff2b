// Writes commands that can be pasted into a shell, whatever the names in them are.

export type Word = string | number | false | null | undefined;

export function quote(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/** Joins the words that are present. An inner array is an option, which is left out if it has no value. */
export function command(...words: Array<Word | [option: string, value: Word]>): string {
  const isPresent = (word: Word): word is string | number => word === 0 || Boolean(word);
  const present = words.flatMap((word) => (Array.isArray(word) ? (isPresent(word[1]) ? word : []) : [word]));
  return present.filter(isPresent).map(String).map(quote).join(" ");
}

/** A command of `mucuractl`. `subcommand` is written as it is, and can be several words. */
export function ctl(subcommand: string, ...words: Parameters<typeof command>): string {
  return `mucuractl ${subcommand} ${command(...words)}`.trim();
}
