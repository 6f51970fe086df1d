import type { AskedMember, SurveyAccess } from "../../../messaging/client/surveys/mod.ts";
import {
  type Clock,
  ClusterError,
  isInteger,
  isJsonObject,
  type Json,
  type Millis,
} from "../../../base/core/mod.ts";
import { APP_LOG_MOST_BYTES, LOG_PAGE_LINES, LOG_SEARCH_MS } from "../limits.ts";
import { type LogPage, type LogRequest, LOGS_SERVICE, type StoredLine } from "../protocol/mod.ts";

/** A line, and where it was written. */
export interface FoundLine extends StoredLine {
  /** The member that was asked, whatever its reply claims. */
  readonly member: AskedMember;
}

/** A checked reply. */
export interface FoundPage extends LogPage {
  readonly lines: readonly FoundLine[];
}

/** The last time with a year of four digits. */
const LATEST_MS = 253_402_300_799_999;

/** Asks a member for one page. Throws if the reply is malformed. */
export async function askPage(
  { client }: Pick<SurveyAccess, "client">,
  member: AskedMember,
  request: LogRequest,
  timeoutMs: Millis,
  signal?: AbortSignal,
): Promise<FoundPage> {
  const body = JSON.parse(JSON.stringify(request)) as Json;
  const call = { service: LOGS_SERVICE.name, node: member.id, body, timeoutMs };
  const reply = await client.call(signal === undefined ? call : { ...call, signal });
  const { lines, next, end, isKnown } = isJsonObject(reply) ? reply : {} as Record<string, Json>;
  const most = request.lines ?? LOG_PAGE_LINES;
  if (!Array.isArray(lines) || lines.length > most || !isInteger(next) || !isInteger(end)) {
    throw malformed();
  }
  const found = lines.map((line) => checkedLine(line, request.app, member));
  return { lines: found, next, end, isKnown: isKnown === true };
}

/** A member's pages up to the position `end`, or backwards from it. None is empty. */
export async function* pagesOf(
  clock: Pick<Clock, "now">,
  ask: (cursor: Pick<LogRequest, "after" | "before">) => Promise<FoundPage>,
  end: number,
  isForward: boolean,
): AsyncGenerator<readonly FoundLine[], undefined> {
  let giveUpAt = clock.now() + LOG_SEARCH_MS;
  let characters = 0;
  for (let at = isForward ? 0 : end; isForward ? at < end : at > 0;) {
    const page = await ask(isForward ? { after: at } : { before: at });
    // The log aged out meanwhile.
    if (!page.isKnown) return;
    for (const { text } of page.lines) characters += text.length + 1;
    const hasAdvanced = isForward ? page.next > at : page.next < at;
    if (!hasAdvanced || characters > APP_LOG_MOST_BYTES) throw malformed();
    at = page.next;
    const lines = page.lines.filter(({ seq }) => seq < end);
    if (lines.length > 0) {
      yield lines;
      giveUpAt = clock.now() + LOG_SEARCH_MS;
    } else if (clock.now() > giveUpAt) {
      throw new ClusterError("TIMEOUT", "Its search takes too long: narrow the time range");
    }
  }
}

/** Copies only the known fields, and only with their types. */
function checkedLine(line: Json, app: string, member: AskedMember): FoundLine {
  if (!isJsonObject(line)) throw malformed();
  const { seq, at, program, worker, release, run, level, trace, text } = line;
  if (
    !isInteger(seq) || !isInteger(at, 0, LATEST_MS) || typeof text !== "string" ||
    !isWord(program) || !program.startsWith(`${app}/`)
  ) throw malformed();
  return {
    seq,
    at,
    program,
    ...isInteger(worker) && { worker },
    ...isInteger(release) && { release },
    ...isWord(run) && { run },
    ...isWord(level) && { level },
    ...isWord(trace) && { trace },
    text,
    member,
  };
}

/** Without spaces, so that a line cannot pass for another member's. */
function isWord(value: Json | undefined): value is string {
  return typeof value === "string" && /^[!-~]{1,320}$/.test(value);
}

function malformed(): ClusterError {
  return new ClusterError("HANDLER_FAILED", "Its reply is malformed");
}
