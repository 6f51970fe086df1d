import { ClusterError, formatAge, type Millis } from "../../../base/core/mod.ts";
import type { NumberedMember } from "../../../messaging/client/surveys/mod.ts";
import { MemberNames } from "../../../messaging/client/events/mod.ts";
import { healthLines } from "../../output/members_table.ts";
import {
  formatBytes,
  formatLatency,
  formatRate,
  formatTable,
  type Paint,
  sanitize,
  type TerminalSize,
  toneOfState,
  wrapText,
} from "../../terminal/mod.ts";
import { historyText } from "../../output/why_text.ts";
import { queueLines } from "./queue_lines.ts";
import { chosenPlace, ORDERS, shownMembers, type TopState, type TopView } from "./top_model.ts";
import { hostLines, percent, programLines } from "./usage_lines.ts";
import { webLines } from "./web_lines.ts";

const HEADER = [
  ...["NAME", "STATE", "ROLE", "RTT", "CALLS/S", "FAILED/S", "P99", "BUSY", "LAG", "MEMORY"],
  ...["CPU", "SERVICES"],
];
const RIGHT_ALIGNED = [3, 4, 5, 6, 7, 8, 9, 10];
/** The order in which a narrow terminal drops columns. */
const LEAVE_OUT = [11, 10, 8, 3, 6, 7, 9, 5, 2, 4];
const NOTHING = "-";
/** The height below which blank separator lines are omitted. */
const ROOMY_ROWS = 16;
/** Rows for the header, the selected member and the footer. */
const FEWEST_ROWS = 3;
/** Lines for the health summary, whose beginning matters most. */
const SENTENCE_LINES = 2;
/** The policy age that is highlighted as stale: twice the usual. */
const POLICY_OLD_MS: Millis = 10_000;
/** The minimum and maximum number of events shown. */
const EVENTS_SHOWN = [3, 10] as const;

/** The tables below the members, in the order in which they get room. */
const TABLES = [webLines, queueLines, hostLines, programLines];

const KEYS = [
  ["up, down, j, k", "choose a member"],
  ["Enter", "explain its state"],
  ["s", "sort by the next column"],
  ["/", "filter by name, tag, service, …"],
  ["u", "list all queues"],
  ["w", "list all web programs"],
  ["m", "list CPU and memory use"],
  ["p", "pause or resume"],
  ["Esc", "go back, or clear the filter"],
  ["q, Ctrl-C", "end"],
];
const MEANINGS =
  "CALLS/S, FAILED/S and P99 cover the time since the last refresh; at first, rates cover ten " +
  "seconds and P99 the member's uptime. BUSY " +
  "counts running and queued calls, and LAG the log entries that it is behind. RTT is " +
  "measured by the contacted member. A silent member is reported alive but does not answer.";

/** Renders the whole screen, in at most `rows` lines. */
export function topLines(
  state: TopState,
  { rows }: Pick<TerminalSize, "rows">,
  now: number,
  paint: Paint,
): string[] {
  const above = linesAbove(state, rows, paint);
  const room = rows - above.length - 1;
  const lines = state.page === "members"
    ? memberLines(state, room, rows >= ROOMY_ROWS, paint)
    : scrolled(pageLines(state, paint), state.scrolled, room);
  const fill = Array.from({ length: Math.max(0, room - lines.length) }, () => "");
  // Dim stale data.
  const isOld = state.silentSince !== undefined;
  const shown = [...above, ...lines].map((line) => isOld ? paint("gone", bare(line)) : line);
  return [...[...shown, ...fill].slice(0, rows - 1), footLine(state, now, paint)];
}

/** The current page's maximum scroll offset. */
export function pageEnd(
  state: TopState,
  { rows }: Pick<TerminalSize, "rows">,
  paint: Paint,
): number {
  if (state.page === "members") return 0;
  const room = rows - linesAbove(state, rows, paint).length - 1;
  return Math.max(0, pageLines(state, paint).length - room);
}

/** The header of every page. */
function linesAbove({ view }: TopState, rows: number, paint: Paint): string[] {
  const head = view === undefined ? ["…"] : headLines(view, paint, SENTENCE_LINES);
  return rows >= ROOMY_ROWS ? [...head, ""] : head.slice(0, Math.max(0, rows - FEWEST_ROWS));
}

/** Renders all tables as text to print once. */
export function plainTopLines(view: TopView, paint: Paint): string[] {
  const members = shownMembers({ view, filter: "", order: 0 });
  return [
    ...headLines(view, paint),
    "",
    ...tableLines(members, paint),
    ...TABLES.flatMap((linesOf) => spaced(linesOf(view, paint))),
  ];
}

/** Puts a blank line before a table, if there is one. */
function spaced(lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : ["", ...lines];
}

/** The cluster's health and totals. */
function headLines(
  { health, totals, term, verdict, losses = [] }: TopView,
  paint: Paint,
  sentenceLines = Infinity,
): string[] {
  const { callsPerSecond, failuresPerSecond, p99Ms, running, waiting, commitMs, policyAgeMs } =
    totals;
  const failures = `${formatRate(failuresPerSecond)} failed/s`;
  const parts = [
    `${formatRate(callsPerSecond)} calls/s`,
    failuresPerSecond > 0 ? paint("bad", failures) : failures,
    `p99 ${formatLatency(p99Ms)}`,
    `${running + waiting} busy`,
    `term ${term}`,
    `commit ${formatLatency(commitMs)}`,
    ...policyAgeMs === null ? [] : [policyText(policyAgeMs, paint)],
  ];
  const lossLines = losses.slice(0, sentenceLines).map(({ member, subscriber, lost }) =>
    paint("doubtful", sanitize(`${lost} events lost by ${subscriber} on ${member}`))
  );
  const isWorthALine = verdict !== undefined && verdict.tone !== "good";
  return [
    ...healthLines(health, paint).slice(0, sentenceLines),
    ...isWorthALine ? [paint(verdict.tone, `${sanitize(verdict.text)} (muster status)`)] : [],
    parts.join(", "),
    ...lossLines,
  ];
}

/** Members enforce the last policy that they received, so a stale one is highlighted. */
function policyText(ageMs: Millis, paint: Paint): string {
  return paint(ageMs > POLICY_OLD_MS ? "doubtful" : undefined, `policy ${formatAge(ageMs)} old`);
}

function memberLines(state: TopState, room: number, isRoomy: boolean, paint: Paint): string[] {
  const members = shownMembers(state);
  const place = chosenPlace(state, members);
  const gap = isRoomy ? 1 : 0;
  const [fewest, most] = EVENTS_SHOWN;
  const spare = room - 1 - members.length - gap;
  // The other tables get the rows that the members and the fewest events leave.
  const loads: string[] = [];
  for (const linesOf of TABLES) {
    loads.push(...spaced(linesOf(state.view, paint, spare - loads.length - fewest - 1)));
  }
  const free = spare - loads.length;
  const wanted = isRoomy ? Math.min(most, Math.max(fewest, free)) : Math.max(0, free);
  const events = state.events.slice(-wanted || Infinity).map(({ at, text, tone }) =>
    `${paint("gone", timeOf(at))} ${paint(tone, text)}`
  );
  const below = events.length === 0 ? [] : [...isRoomy ? [""] : [], ...events];
  const rows = Math.max(1, room - 1 - below.length);
  // Keep the selected member visible.
  const first = Math.max(0, Math.min(place - Math.floor(rows / 2), members.length - rows));
  const table = tableLines(members.slice(first, first + rows), paint, place - first);
  const nobody = members.length === 0 && state.view !== undefined ? ["  no such member"] : [];
  const space = Array.from(
    { length: room - table.length - nobody.length - loads.length - below.length },
    () => "",
  );
  return [...table, ...nobody, ...loads, ...isRoomy ? space : [], ...below];
}

function tableLines(
  members: readonly NumberedMember[],
  paint: Paint,
  chosen?: number,
): string[] {
  const mark = (at: number) => chosen === undefined ? "" : at === chosen ? "> " : "  ";
  const header = HEADER.map((title, at) =>
    paint("heading", at === 0 && chosen !== undefined ? `  ${title}` : title)
  );
  const rows = members.map((member, at) => cellsOf(member, mark(at), paint));
  const fit = { columns: paint.columns, leaveOut: LEAVE_OUT };
  return formatTable([header, ...rows], RIGHT_ALIGNED, fit).split("\n");
}

function cellsOf(
  { member, numbers, error }: NumberedMember,
  mark: string,
  paint: Paint,
): string[] {
  const state = sanitize(member.state);
  const role = sanitize(member.role);
  return [
    mark + sanitize(member.name),
    // "silent": gossip reports it alive, but it did not answer us.
    error === null ? paint(toneOfState(state), state) : paint("doubtful", "silent"),
    paint(role === "master" ? "name" : undefined, role),
    formatLatency(member.roundTripMs ?? null),
    ...numbers === null ? Array.from({ length: 7 }, () => NOTHING) : [
      formatRate(numbers.callsPerSecond),
      numbers.failuresPerSecond > 0 ? paint("bad", formatRate(numbers.failuresPerSecond)) : "0",
      formatLatency(numbers.p99Ms),
      String(numbers.running + numbers.waiting),
      numbers.lag === null ? NOTHING : String(numbers.lag),
      formatBytes(numbers.residentBytes),
      percent(numbers.cpu),
    ],
    sanitize(member.services.join(",")) || NOTHING,
  ];
}

function pageLines({ page, why, view }: TopState, paint: Paint): readonly string[] {
  if (page === "queues") {
    return view?.queues?.length ? queueLines(view, paint) : ["no queues reported"];
  }
  if (page === "web") return view?.web?.length ? webLines(view, paint) : ["no web programs"];
  if (page === "usage") {
    const lines = [...hostLines(view, paint), ...spaced(programLines(view, paint))];
    return lines.length > 0 ? lines : ["no usage reported: members need --allow-run"];
  }
  if (page === "help") {
    const { columns = Infinity } = paint;
    const keys = formatTable(KEYS, [], { columns, wrap: 1 }).split("\n");
    return [...keys, "", ...wrapText(MEANINGS, columns)];
  }
  const answer = why?.answer;
  if (answer === undefined) return ["…"];
  if (answer instanceof ClusterError) return [paint("bad", sanitize(answer.message))];
  const names = new MemberNames();
  for (const { member } of view?.members ?? []) names.learn({ ...member });
  return historyText(answer, names, paint).split("\n");
}

/** The visible part of a page, never scrolled past its end. */
function scrolled(lines: readonly string[], by: number, room: number): string[] {
  const first = Math.max(0, Math.min(by, lines.length - room));
  return lines.slice(first, first + room);
}

function footLine(state: TopState, now: number, paint: Paint): string {
  const { silentSince, filter, isTyping, isPaused, order, page } = state;
  if (silentSince !== undefined) {
    return paint("bad", `no answer for ${formatAge(now - silentSince)}: asking other members`);
  }
  if (isTyping) return `/${sanitize(filter)}_`;
  const parts = [
    ...isPaused ? ["paused"] : [],
    ...filter === "" ? [] : [`only "${sanitize(filter)}"`],
    ...order === 0 ? [] : [`by ${ORDERS[order]?.name}`],
    page === "members" ? "q quits, ? shows the keys" : "Esc goes back",
  ];
  return paint("gone", parts.join("; "));
}

function timeOf(at: number): string {
  return new Date(at).toTimeString().slice(0, 8);
}

function bare(line: string): string {
  // deno-lint-ignore no-control-regex
  return line.replace(/\x1b\[[\d;]*m/g, "");
}
