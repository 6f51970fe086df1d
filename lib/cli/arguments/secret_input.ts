import { ENV_FILE_BYTES } from "../../base/core/mod.ts";
import type { CommandContext } from "../context.ts";
import { UsageError } from "../exit_code.ts";

/** Reads a value from a hidden prompt, or else from stdin without its final line break. */
export async function readSecretValue(
  context: CommandContext,
  name: string,
  limitBytes: number,
): Promise<string> {
  const typed = await context.promptHidden?.(`Value of ${name}: `);
  const value = typed ?? (await context.readInput(limitBytes + 2)).replace(/\r?\n$/, "");
  if (value !== "") return value;
  // Most likely an earlier command in the pipeline failed.
  throw new UsageError(`The value is empty. If that is intended, import a line ${name}=`);
}

/** Reads a `.env` file, or stdin for `-`. It stops soon after the parser's size limit. */
export async function readWhole(context: CommandContext, path: string): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of (await context.openInput(path)).bytes) {
    chunks.push(chunk.slice());
    if ((size += chunk.length) > ENV_FILE_BYTES) break;
  }
  return await new Blob(chunks as BlobPart[]).bytes();
}
