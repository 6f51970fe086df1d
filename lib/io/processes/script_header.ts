/** Bytes of a `#!` line that Linux reads. */
const HEADER_BYTES = 256;

/** The `#!` line of a script, without `#!`; `undefined` when it has none or may not be read. */
export function shebangOf(path: string): string | undefined {
  if (Deno.permissions.querySync({ name: "read", path }).state !== "granted") return undefined;
  try {
    if (!Deno.statSync(path).isFile) return undefined;
    using file = Deno.openSync(path);
    const bytes = new Uint8Array(HEADER_BYTES);
    const header = new TextDecoder().decode(bytes.subarray(0, file.readSync(bytes) ?? 0));
    return /^#![ \t]*([^\n]*)/.exec(header)?.[1];
  } catch {
    return undefined;
  }
}

/** Whether a carriage return becomes part of the interpreter's name. `perl -w\r` does run. */
export function isBrokenByCrlf(shebang: string): boolean {
  return /^(?:\S*\/env[ \t]+)?\S+\r$/.test(shebang);
}
