/**
 * Runs a part of Muster as a program of its own, because it blocks or must stay in a sandbox. A
 * sandbox cannot read Muster's source files, so the program gets its modules in the environment.
 */
import type { Isolation } from "../../../base/core/mod.ts";
import { ownExecutable } from "../../web/mod.ts";

/** The source of such a program. */
export interface OwnProgram {
  /** The first argument by which `main.ts` starts it in a compiled binary. */
  readonly argument: string;
  /**
   * The text of each module, by its file's name without `.ts`. Each comes after those that it
   * imports, and has under 100 kB. The last exports `main(args)`.
   */
  readonly modules: Readonly<Record<string, string>>;
}

/** What a start needs for an {@linkcode OwnProgram}. */
export interface OwnProgramStart {
  /** The caller adds the program's arguments. */
  readonly command: readonly string[];
  /** Its environment. */
  readonly env: Record<string, string>;
  /** What its sandbox must have. */
  readonly mounts: NonNullable<Isolation["mounts"]>;
}

const IN_SANDBOX = "/run/muster";
const FLAGS = ["--quiet", "--no-config", "--no-lock", "--no-npm", "--no-code-cache", "--allow-all"];
/** Gives each module a blob URL, points the imports at those, and runs the last. */
const LOADER = String.raw`const urls = new Map();
for (const name of Deno.env.get("MUSTER_MODULES").split(" ")) {
  const text = Deno.env.get("MUSTER_MODULE_" + name)
    .replace(/"\.\/(\w+)\.ts"/g, (_, other) => JSON.stringify(urls.get(other)));
  urls.set(name, URL.createObjectURL(new Blob([text], { type: "application/typescript" })));
}
await (await import([...urls.values()].at(-1))).main(Deno.args);`;

/**
 * Returns how to start a program.
 *
 * @param purpose names it in an error, as in "the backup of a volume".
 * @param cache a temporary directory, unless it runs in a sandbox. Deno caches the modules under
 * new names each time, so a lasting cache would grow.
 */
export function ownProgram(
  { argument, modules }: OwnProgram,
  purpose: string,
  cache?: string,
): OwnProgramStart {
  const from = ownExecutable(purpose);
  const to = cache === undefined ? IN_SANDBOX : from;
  const mounts = [{ from, to, isReadOnly: true }];
  if (Deno.build.standalone) return { command: [to, argument], env: {}, mounts };
  const texts = Object.entries(modules).map(([name, text]) => [`MUSTER_MODULE_${name}`, text]);
  const env = {
    ...Object.fromEntries(texts),
    MUSTER_MODULES: Object.keys(modules).join(" "),
    DENO_DIR: cache ?? "/tmp",
    DENO_NO_UPDATE_CHECK: "1",
  };
  const loader = `data:text/javascript,${encodeURIComponent(LOADER)}`;
  return { command: [to, "run", ...FLAGS, loader], env, mounts };
}
