/** A database's scripts from before 0.8.0 send this status note without its code, so add that. */
export function codeOfNote(note: unknown): "ONE_COPY" | undefined {
  const oneCopy = "commits are acknowledged with one copy, until it has a synchronous standby";
  return note === oneCopy ? "ONE_COPY" : undefined;
}
