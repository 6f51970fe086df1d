import type { InnerOptions, ProgramStart } from "../../core/mod.ts";

/** What is spawned to run a program: the program itself, its gate or its sandbox. */
export interface Launch {
  readonly command: readonly string[];
  readonly options: { cwd?: string; env: Record<string, string>; clearEnv?: true };
  /** The program runs only once this is written to its input, with a line break. */
  readonly preamble?: string;
  /** How to run more inside its sandbox, given its process id. */
  readonly inner?: (pid: number) => InnerLaunches;
  /** The directory in which the node finds its sandbox's terminals, given its process id. */
  readonly terminals?: (pid: number) => string;
  /** See `StopPolicy.isProcessOne`. */
  readonly isProcessOne?: boolean;
  /** See `StopPolicy.pool`. */
  readonly pool?: readonly string[] | undefined;
  /** Frees what the node holds for it, once its group is gone. */
  readonly release?: () => Promise<void>;
}

/** The host's processes that stand for others inside a running worker. */
export interface InnerLaunches {
  /** Its `healthcheck`, if it has one. */
  readonly check: Launch | undefined;
  /** A one-off command. */
  command(start: ProgramStart, options: InnerOptions): Launch;
  /** Ends what waits for them in the sandbox. No further one can start. */
  dismiss(): Promise<unknown>;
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

/** Runs a sandbox whose program prints something, and says why that failed, if it did. */
export async function failureOf(launch: Launch): Promise<string | undefined> {
  const child = spawnPiped(launch);
  await new Blob([`${launch.preamble}\n`]).stream().pipeTo(child.stdin).catch(() => {});
  const { code, stdout, stderr } = await child.output();
  if (code === 0 && stdout.length > 0) return undefined;
  return new TextDecoder().decode(stderr).trim().replace(/\.$/, "") ||
    `a trial exited with status ${code}`;
}
