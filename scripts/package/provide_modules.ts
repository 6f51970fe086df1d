import { cp } from "node:fs/promises";
import { resolve } from "node:path";

/** Replaces a directory with the modules in `built`, or else builds them there. */
export async function provideModules(directory: string, built: string | undefined): Promise<void> {
  // The build loads the TypeScript compiler, which takes seconds.
  if (built === undefined) {
    return await (await import("./modules.ts")).buildModules(resolve(directory));
  }
  await Deno.remove(directory, { recursive: true }).catch(() => {});
  await cp(built, directory, { recursive: true });
}
