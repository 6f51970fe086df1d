/**
 * The revision of a database's scripts, by the message of its deploy; `undefined` for another
 * application. Before 0.8.0, nothing else marked the releases of `muster postgres`.
 */
export function scriptsRevisionIn(message: string): number | undefined {
  if (!message.startsWith("muster postgres")) return undefined;
  // The first scripts, of 0.6.0, named no revision.
  return Number(/, scripts (\d+)/.exec(message)?.[1] ?? 1);
}
