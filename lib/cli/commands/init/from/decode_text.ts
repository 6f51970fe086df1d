import { decodeFile, messageOf } from "../../../../base/core/mod.ts";

/**
 * Decodes a file, and ends each line with `\n`.
 *
 * @throws {SyntaxError} for a binary file, or one in another encoding than UTF-8 or UTF-16.
 */
export function decodeText(bytes: Uint8Array): string {
  try {
    const text = decodeFile(bytes);
    // DOS editors end a file with Ctrl-Z.
    return (text.endsWith("\x1a") ? text.slice(0, -1) : text).replace(/\r{0,2}\n|\r/g, "\n");
  } catch (error) {
    if (!bytes.includes(0)) throw error;
    const advice = "for a binary TUXCONFIG, convert the output of tmunloadcf";
    throw new SyntaxError(`${messageOf(error)}, or ${advice}`);
  }
}
