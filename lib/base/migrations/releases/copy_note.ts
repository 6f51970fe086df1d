/** The code of a note for which a database's scripts, from before 0.8.0, send only the sentence. */
export function codeOfNote(note: unknown): "ONE_COPY" | undefined {
  const oneCopy = "commits are acknowledged with one copy, until it has a synchronous standby";
  return note === oneCopy ? "ONE_COPY" : undefined;
}
