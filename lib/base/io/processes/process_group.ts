import { withoutSecrets } from "./environment.ts";

/** Sends signals to process groups. */
export interface GroupSignals {
  /** Signals the group that `leader` leads. Resolves to whether any process received it. */
  send(leader: number, signal: Deno.Signal): Promise<boolean>;
}

/**
 * Signals groups with `Deno.kill`, which needs an unrestricted `--allow-run`, or else with the
 * `kill` program. Returns `undefined` if neither is permitted.
 */
export function groupSignals(): GroupSignals | undefined {
  if (Deno.build.os === "windows") return undefined;
  if (mayRun()) return { send: (leader, signal) => Promise.resolve(killGroup(leader, signal)) };
  return mayRun("kill") ? { send: spawnKill } : undefined;
}

/** Whether a program may be run or, without `command`, every program. It never prompts. */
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
    // The group is gone, or now belongs to another user.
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
    // `kill` was permitted, but has since been removed.
    return false;
  }
}
