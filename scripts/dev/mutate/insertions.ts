/** A text that is put in at a place of a file. */
export interface Insertion {
  at: number;
  text: string;
  /** The end of what it stands around: of two at one place the wider comes first. */
  until: number;
}

/** The text of a file with all of them put in. */
export function withInsertions(text: string, insertions: readonly Insertion[]): string {
  let [written, from] = ["", 0];
  for (const { at, text: put } of insertions.toSorted((a, b) => a.at - b.at || b.until - a.until)) {
    written += text.slice(from, at) + put;
    from = at;
  }
  return written + text.slice(from);
}
