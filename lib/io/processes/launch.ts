/** What is spawned to run a program: the program itself, its gate or its sandbox. */
export interface Launch {
  readonly command: readonly string[];
  readonly options: { cwd?: string; env: Record<string, string>; clearEnv?: true };
  /** The program runs only once this is written to its input, with a line break. */
  readonly preamble?: string;
}

/** Spawns it with our pipes, in a session of its own. */
export function spawnPiped(
  { command: [program = "", ...args], options }: Launch,
): Deno.ChildProcess {
  return new Deno.Command(program, {
    args,
    ...options,
    stdin: "piped",
    stdout: "piped",
    stderr: "piped",
    // Keep Ctrl-C from reaching the workers directly: the node drains them.
    detached: Deno.build.os !== "windows",
  }).spawn();
}
