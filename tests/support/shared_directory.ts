import { createHash } from "node:crypto";
import { tmpdir } from "node:os";

/**
 * A directory of build results that all test processes of this checkout share. `build` fills it
 * again only when `inputs` have changed, and other callers wait until it has finished.
 *
 * @param inputs everything that the result depends on, as a JSON value.
 */
export async function sharedDirectory(
  name: string,
  inputs: unknown,
  build: (directory: string) => Promise<unknown>,
): Promise<string> {
  const directory = `${tmpdir()}/muster-${name}-${hashOf([import.meta.url, Deno.uid()])}`;
  const stamp = hashOf(inputs);
  using lock = await Deno.open(`${directory}.lock`, { create: true, write: true });
  await lock.lock(true);
  if (await Deno.readTextFile(`${directory}/stamp`).catch(() => "") === stamp) return directory;
  await Deno.remove(directory, { recursive: true }).catch(() => {});
  await Deno.mkdir(directory);
  await build(directory);
  await Deno.writeTextFile(`${directory}/stamp`, stamp);
  return directory;
}

function hashOf(value: unknown): string {
  return createHash("sha256").update(JSON.stringify(value)).digest("hex").slice(0, 16);
}
