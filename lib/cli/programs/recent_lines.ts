/** The lines that members hold in memory for each worker: all there is unless it is deployed. */
import {
  type AskedMember,
  askServing,
  clusterPrograms,
  type MemberProgram,
} from "../../messaging/client/surveys/mod.ts";
import { type Clock, isInteger, isJsonObject, type Millis, sleep } from "../../base/core/mod.ts";
import type { LogLine } from "../../hosting/workers/mod.ts";
import type { ClusterAccess } from "../access/with_client.ts";
import { ANSWER_REST_MS, LOGS_LOOK_MS, LOGS_WAIT_MS } from "../limits.ts";

/** The maximum number of lines per reply. */
export const PAGE_LINES = 1_000;

/** Selects a program's lines. */
export interface WantedLines {
  readonly program: string;
  /** Its application, with which the right `deploy:APP` suffices. */
  readonly app?: string;
  /** The worker's number; `undefined` means all. */
  readonly worker: number | undefined;
  /** The maximum number of lines from each member. */
  readonly lines: number;
}

/** The last lines of each of these instances, merged by time. */
export async function recentLines(
  access: ClusterAccess,
  found: readonly MemberProgram[],
  wanted: WantedLines,
): Promise<MemberLine[]> {
  const read = await Promise.all(
    found.map(({ member }) => readLines(access, member, scoped(wanted, found))),
  );
  return read.flatMap((each) => each.lines).toSorted((a, b) => a.at - b.at);
}

/** Follows the workers of all members. A restarted member reappears under a new ID. */
export async function followRecentLines(
  access: ClusterAccess,
  found: readonly MemberProgram[],
  wanted: WantedLines,
  { clock, node, signal }: { clock: Clock; node: string | undefined; signal: AbortSignal },
  told: (lines: readonly MemberLine[], hasMembers: boolean) => Promise<void>,
): Promise<void> {
  wanted = scoped(wanted, found);
  const followed = new Set<string>();
  const name = found[0]?.program;
  while (!signal.aborted) {
    for (const { member } of found) {
      if (followed.has(member.id)) continue;
      followed.add(member.id);
      void followLines(access, member, wanted, signal, (lines) => told(lines, followed.size > 1))
        .then(() => followed.delete(member.id));
    }
    await sleep(clock, LOGS_LOOK_MS, signal);
    if (signal.aborted) return;
    found = (await clusterPrograms(access, node)).programs.filter(({ program }) =>
      program === name
    );
  }
}

function scoped(wanted: WantedLines, [first]: readonly MemberProgram[]): WantedLines {
  return first?.app === undefined ? wanted : { ...wanted, app: first.app, program: first.program };
}

/** A line, and where it was written. */
export interface MemberLine extends LogLine {
  readonly member: AskedMember;
}

/** A page of lines, and the cursor to pass as `after`. */
interface ReadLines {
  readonly lines: readonly MemberLine[];
  readonly next: number;
}

/** Reads log lines from one member. With `after`, it long-polls for lines past that cursor. */
async function readLines(
  access: ClusterAccess,
  member: AskedMember,
  wanted: WantedLines,
  after?: number,
): Promise<ReadLines> {
  const { worker, ...rest } = wanted;
  const about = worker === undefined ? rest : { ...rest, worker };
  const onwards = after === undefined ? {} : { after, waitMs: LOGS_WAIT_MS };
  const timeoutMs: Millis = after === undefined ? access.timeoutMs : LOGS_WAIT_MS + ANSWER_REST_MS;
  const request = { op: "logs", ...about, ...onwards } as const;
  const { lines, next } = await askServing(access, member, request, timeoutMs);
  return {
    lines: (Array.isArray(lines) ? lines : []).filter(isLine).map((line) => ({ ...line, member })),
    next: isInteger(next) ? next : 0,
  };
}

/** Streams a member's lines until a request fails or `signal` aborts. */
async function followLines(
  access: ClusterAccess,
  member: AskedMember,
  wanted: WantedLines,
  signal: AbortSignal,
  told: (lines: readonly MemberLine[]) => Promise<void>,
): Promise<void> {
  let after: number | undefined;
  while (!signal.aborted) {
    const lines = after === undefined ? wanted.lines : PAGE_LINES;
    try {
      const read = await readLines(access, member, { ...wanted, lines }, after);
      if (!signal.aborted) await told(read.lines);
      after = read.next;
    } catch {
      // The member is probably gone. The caller will find any replacement.
      return;
    }
  }
}

function isLine(line: unknown): line is LogLine {
  return isJsonObject(line) && typeof line["text"] === "string" &&
    typeof line["program"] === "string" && isInteger(line["at"]);
}
