/** Finds and signals a host's processes. It reads `/proc`, which is much faster than `pgrep`. */
import type { IsolatedHost } from "../support/isolated_host.ts";

/** Match the command lines of Muster's processes, and of the application's programs. */
export const NODE = /^\S*deno run .* --isolate/;
export const PROXY = /^\S*deno run .*\bproxy/;
export const READER = /^\/run\/muster run .* reader /;
export const PROGRAMS = /^(\S*mariadbd|redis-server|\S*python3 -B (writer|web|init)|sleep 424242)/;
export const PAUSE_SHELLS = /MUSTER_PAUSE/;

interface HostProcess {
  readonly pid: number;
  readonly command: string;
  readonly isStopped: boolean;
}

/**
 * The processes in a host's network namespace whose command lines match, and likewise their
 * descendants, since an image has a network of its own.
 */
export function processesOf(host: IsolatedHost, pattern = /./): HostProcess[] {
  const network = `net:[${Deno.statSync(`/run/netns/${host.address}`).ino}]`;
  const isOnHost = (pid: number): boolean =>
    pid > 1 && (Deno.readLinkSync(`/proc/${pid}/ns/net`) === network || isOnHost(parentOf(pid)));
  return [...Deno.readDirSync("/proc")].map(({ name }) => Number(name)).filter(Boolean)
    .flatMap((pid) => {
      try {
        if (!isOnHost(pid)) return [];
        const command = Deno.readTextFileSync(`/proc/${pid}/cmdline`).replaceAll("\0", " ");
        const isStopped = Deno.readTextFileSync(`/proc/${pid}/stat`).includes(") T ");
        return pattern.test(command) ? [{ pid, command, isStopped }] : [];
      } catch {
        // It has just ended.
        return [];
      }
    });
}

function parentOf(pid: number): number {
  return Number(/^PPid:\s*(\d+)/m.exec(Deno.readTextFileSync(`/proc/${pid}/status`))?.[1]);
}

/** Signals those of the processes that still exist. */
export function signalAll(processes: readonly HostProcess[], signal: Deno.Signal): void {
  for (const { pid } of processes) {
    try {
      Deno.kill(pid, signal);
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) throw error;
    }
  }
}

/**
 * Stops a host's matching processes, and returns a function that resumes them. Programs that were
 * paused already are left for Muster to resume.
 */
export function freeze(host: IsolatedHost, pattern?: RegExp): () => void {
  const frozen = new Map<number, HostProcess>();
  while (true) {
    const running = processesOf(host, pattern).filter(({ pid, command, isStopped }) =>
      !frozen.has(pid) && (!isStopped || NODE.test(command))
    );
    if (running.length === 0) return () => signalAll([...frozen.values()], "SIGCONT");
    signalAll(running, "SIGSTOP");
    for (const each of running) frozen.set(each.pid, each);
  }
}
