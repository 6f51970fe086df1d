import { messageOf, type ProcessUsage } from "../../core/mod.ts";
import { withoutSecrets } from "./environment.ts";
import { mayRun } from "./process_group.ts";

const BYTES_PER_KIB = 1_024;
const SECONDS = { day: 86_400, hour: 3_600, minute: 60 };
/** Milliseconds of a clock tick in `/proc`: `USER_HZ` is 100 wherever Deno runs. */
export const TICK_MS = 10;
/** The kernel's flag for a process that has forked without `exec`. */
const PF_FORKNOEXEC = 0x40;
/** SIGTERM in a mask of signals. */
const SIGTERM_BIT = 1 << 14;
/** Deno itself reads `/proc` only with `--allow-all`. A process may end before it is read. */
const READ_PROC = `getconf PAGESIZE || echo 4096
cat /proc/sys/kernel/random/boot_id || exit
cat /proc/[0-9]*/stat || true`;

/** A running process. */
export interface ProcessRow extends ProcessUsage {
  /** Its process id. */
  readonly pid: number;
  /** Its process group. */
  readonly group: number;
  /** Its pid and start time, which no later process shares. */
  readonly identity: string;
  /** Its name. This and the following fields are known only from `/proc`. */
  readonly name?: string;
  /** Its parent's id. */
  readonly parent?: number;
  /** Its session. */
  readonly session?: number;
  /** Whether it has not called `exec` since it was forked, and so may share its parent's memory. */
  readonly isFork?: boolean;
  /** Its start, in clock ticks since boot. */
  readonly startTicks?: number;
  /** Whether it neither handles nor ignores SIGTERM. */
  readonly hasDefaultTerm?: boolean;
  /** The CPU time of the children that it has waited for. */
  readonly reapedCpuMs?: number;
}

/**
 * The processes of this machine, without zombies: from `/proc` on Linux, else from `ps`.
 *
 * @throws {Error} saying what is missing.
 */
export async function processTable(): Promise<ProcessRow[]> {
  if (Deno.build.os === "linux" && mayRun("sh")) {
    const rows = parseProc(await outputOf("sh", ["-c", READ_PROC]).catch(() => ""));
    if (rows.length > 0) return rows;
  }
  if (!mayRun("ps")) throw new Error("that needs the permission --allow-run=ps");
  try {
    return parsePs(await outputOf("ps", ["-axo", "pid=,pgid=,rss=,time=,stat=,lstart="]));
  } catch (cause) {
    throw new Error(`ps does not run here: ${messageOf(cause)}`, { cause });
  }
}

/** What a program prints. Throws if it fails. */
export async function outputOf(program: string, args: string[]): Promise<string> {
  const env = { ...withoutSecrets, LC_ALL: "C", TZ: "UTC" };
  const output = await new Deno.Command(program, { args, env, stdin: "null", stderr: "null" })
    .output();
  if (!output.success) throw new Error(`it does not support ${args[0]}`);
  return new TextDecoder().decode(output.stdout);
}

function parseProc(text: string): ProcessRow[] {
  const [pageBytes, boot] = text.split("\n", 2);
  // The name may contain parentheses and line breaks, but is too short to imitate the numbers.
  const rows = text.matchAll(/^(\d+) \((.*?)\) (\S) ([-\d ]{40,})$/gms);
  return [...rows].flatMap(([, pid, name = "", state, rest = ""]) => {
    const fields = rest.split(" ");
    // Numbered as in proc_pid_stat(5).
    const field = (number: number) => Number(fields[number - 4]);
    // A process shows as a zombie as soon as its first thread has ended.
    if (state === "Z" && field(20) <= 1) return [];
    return {
      pid: Number(pid),
      name,
      parent: field(4),
      group: field(5),
      session: field(6),
      isFork: (field(9) & PF_FORKNOEXEC) !== 0,
      startTicks: field(22),
      hasDefaultTerm: ((field(33) | field(34)) & SIGTERM_BIT) === 0,
      identity: `${pid} ${boot} ${field(22)}`,
      residentBytes: field(24) * Number(pageBytes),
      cpuMs: (field(14) + field(15)) * TICK_MS,
      reapedCpuMs: (field(16) + field(17)) * TICK_MS,
    };
  });
}

/** Reads the output of `ps`. */
export function parsePs(text: string): ProcessRow[] {
  return text.split("\n").flatMap((line) => {
    const [pid, group, resident, time, state, ...start] = line.trim().split(/\s+/);
    if (time === undefined || state?.startsWith("Z")) return [];
    return {
      pid: Number(pid),
      group: Number(group),
      identity: `${pid} ${start.join(" ")}`,
      residentBytes: Number(resident) * BYTES_PER_KIB,
      cpuMs: millisOf(time),
    };
  });
}

/** Reads `[[dd-]hh:]mm:ss`, with or without a fraction. */
function millisOf(time: string): number {
  const [, days, hours, minutes, seconds] = /^(?:(\d+)-)?(?:(\d+):)?(\d+):([\d.]+)$/.exec(time) ??
    [];
  return 1_000 * (Number(days ?? 0) * SECONDS.day + Number(hours ?? 0) * SECONDS.hour +
    Number(minutes ?? 0) * SECONDS.minute + Number(seconds ?? 0));
}
