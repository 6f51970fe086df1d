/**
 * Resolves a URL that may be given as `env:NAME`.
 *
 * @throws {TypeError} which never quotes the URL.
 */
export function databaseUrlOf(
  given: unknown,
  readSecret: (variable: string) => string | undefined,
): string {
  if (typeof given !== "string") throw new TypeError('expected a URL or "env:VARIABLE"');
  const variable = /^env:(\w+)$/.exec(given)?.[1];
  if (variable === undefined) return given;
  const url = readSecret(variable);
  if (url) return url;
  throw new TypeError(`${variable} is not set, or Deno needs --allow-env=${variable}`);
}
