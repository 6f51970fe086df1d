import { withoutSecrets } from "./environment.ts";

/**
 * How the members of a process group are signalled: what a program started beside the program
 * itself.
 */
export interface GroupSignals {
  /**
   * Sends a signal to all of the group; it is on its way when this returns.
   *
   * @param leader the process id of the program that leads the group.
   * @returns whether anybody of the group was there to get it.
   */
  send(leader: number, signal: Deno.Signal): Promise<boolean>;
}

/**
 * The way to signal process groups that our permissions leave: Deno lets `Deno.kill` do so with
 * `--allow-run` for any program alone, and with a list of programs the program `kill` has to be on
 * it.
 *
 * @returns `undefined` when only the program itself can be signalled.
 */
export function groupSignals(): GroupSignals | undefined {
  if (Deno.build.os === "windows") return undefined;
  if (mayRun()) return { send: (leader, signal) => Promise.resolve(killGroup(leader, signal)) };
  return mayRun("kill") ? { send: spawnKill } : undefined;
}

/**
 * Whether a program may be started, or any when none is named; it never asks for the permission.
 */
export function mayRun(command?: string): boolean {
  const descriptor = command === undefined
    ? { name: "run" } as const
    : { name: "run", command } as const;
  return Deno.permissions.querySync(descriptor).state === "granted";
}

function killGroup(leader: number, signal: Deno.Signal): boolean {
  try {
    Deno.kill(-leader, signal);
    return true;
  } catch {
    // Nobody of it is left, or what is left belongs to another user by now.
    return false;
  }
}

async function spawnKill(leader: number, signal: Deno.Signal): Promise<boolean> {
  try {
    const command = new Deno.Command("kill", {
      args: [`-${signal.slice(3)}`, "--", `-${leader}`],
      env: withoutSecrets,
      stdin: "null",
      stdout: "null",
      stderr: "null",
      detached: true,
    });
    return (await command.spawn().status).success;
  } catch {
    // The program was permitted by a path, and is gone since.
    return false;
  }
}
