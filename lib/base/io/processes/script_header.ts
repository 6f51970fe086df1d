/** Bytes of a `#!` line that Linux reads. */
const HEADER_BYTES = 256;

/** Why the `#!` line of a file keeps it from running, as far as we may read. */
export function scriptFault(path: string): string | undefined {
  const shebang = shebangOf(path) ?? "";
  if (isBrokenByCrlf(shebang)) {
    return "its #! line ends with CRLF (Windows line endings): convert the file with dos2unix";
  }
  return lacksInterpreter(shebang) ? `its interpreter is missing: #!${shebang.trim()}` : undefined;
}

/** The `#!` line of a script, without `#!`; `undefined` when it has none or may not be read. */
function shebangOf(path: string): string | undefined {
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

/** Whether the interpreter is known not to exist. */
function lacksInterpreter(shebang: string): boolean {
  const path = /^\/\S+/.exec(shebang)?.[0];
  if (
    path === undefined || Deno.permissions.querySync({ name: "read", path }).state !== "granted"
  ) return false;
  try {
    Deno.statSync(path);
    return false;
  } catch (error) {
    return error instanceof Deno.errors.NotFound;
  }
}

/** Whether a carriage return becomes part of the interpreter's name. `perl -w\r` does run. */
export function isBrokenByCrlf(shebang: string): boolean {
  return /^(?:\S*\/env[ \t]+)?\S+\r$/.test(shebang);
}
