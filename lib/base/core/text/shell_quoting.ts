/** A word that a POSIX shell reads as exactly this text. */
export function shellQuoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}

/** Like {@linkcode shellQuoted}, for a command that a person reads: a plain word stays bare. */
export function shellWord(text: string): string {
  // zsh expands a word that starts with `=`.
  return /^(?!=)[\w.,:/@=+-]+$/.test(text) ? text : shellQuoted(text);
}

/** A shell script without its empty lines, and those that have only a comment. */
export function withoutComments(script: string): string {
  return script.replace(/^ *(#.*)?\n/gm, "");
}
