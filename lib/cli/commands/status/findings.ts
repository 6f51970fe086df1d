/** The sections of `muster status` that list problems, recent events and advice. */
import { DEPLOYS_TAG } from "../../../hosting/apps/protocol/mod.ts";
import {
  command,
  type Health,
  namesText,
  needsAttention,
  notesOf,
  type Problem,
  problemText,
  type Snapshot,
} from "../../../monitoring/health/mod.ts";
import { SHOWN_PROBLEMS } from "../../limits.ts";
import { displayWidth, formatAge, type Paint, sanitize, wrapText } from "../../terminal/mod.ts";

/** By problem code, the advice that is merged into one line for all hosts. The last is on top. */
const PENDING_UPDATES: ReadonlyMap<string, string> = new Map([
  ["RESTART_REQUIRED", "a restart to use updated libraries"],
  ["REBOOT_REQUIRED", "a reboot"],
]);

/** The advice that other sections of the overview give. */
const SHOWN_ELSEWHERE = ["NODE_NOTE", "SINGLE_POINT_OF_FAILURE", "NO_BACKUPS", "NO_CHANNEL"];

/**
 * The problems, the contacted member's notes, and recent events. Notes have no severity, and are
 * shown here because some are urgent, such as that the data directory was removed.
 *
 * @param effectRoom how many effects of a root cause are listed.
 */
export function attentionLines(
  snapshot: Snapshot,
  found: Health,
  paint: Paint,
  effectRoom = SHOWN_PROBLEMS,
): string[] {
  const effects = Map.groupBy(
    found.problems.filter(({ code }) => code !== "NODE_NOTE"),
    ({ cause }) => cause,
  );
  const problems = firstLines(found.problems.filter(needsAttention), (root) => {
    const { id, message, next, since, planned } = root;
    const age = since === null ? [] : [`for ${formatAge(Math.max(0, found.time - since))}`];
    const remarks = [...age, ...planned ? [`planned: ${planned.kind}`] : []].join(", ");
    return [
      problemText(root) + (remarks && ` (${remarks})`),
      ...effectLines(effects.get(id) ?? [], effectRoom).map((line) => `  ${line}`),
      ...message.includes(next) ? [] : [`  Next: ${next}`],
    ];
  });
  const events = found.events.toSorted((a, b) => b.at - a.at).slice(0, SHOWN_PROBLEMS)
    .map(({ message, at }) => `${message} (${formatAge(found.time - at)} ago)`);
  return [
    ...section("Needs attention:", problems),
    ...section("Warnings:", notesOf(snapshot)),
    ...section("In the last hour:", events),
  ].flatMap((line) => fitted(line, paint));
}

/** Up to `room` pieces of advice, each with its command. Pending reboots and restarts are first. */
export function adviceLines(
  snapshot: Snapshot,
  { problems }: Health,
  room: number,
  paint: Paint,
): string[] {
  const advice = problems.filter(({ code, cause, severity }) =>
    cause === undefined && severity === "advice" && !SHOWN_ELSEWHERE.includes(code)
  );
  const withCommand = (text: string, next: string): string[] => {
    const line = `${text}: ${next}`;
    const fits = displayWidth(`  ${line}`) <= (paint.columns ?? Infinity);
    return fits ? [line] : [text, `  Next: ${next}`];
  };
  const pieces = advice.filter(({ code }) => !PENDING_UPDATES.has(code)).map((each) => {
    const text = problemText(each);
    const isComplete = each.code === "APP_NOTE" || text.includes(each.next);
    return isComplete ? [text] : withCommand(text, each.next);
  });
  for (const [pending, need] of PENDING_UPDATES) {
    const hosts = advice.filter(({ code }) => code === pending).map(({ subject }) => subject.name);
    if (hosts.length === 0) continue;
    const text = `${namesText(hosts)} ${hosts.length === 1 ? "needs" : "need"} ${need}`;
    const isEveryHost = hosts.length === snapshot.view.members.length;
    pieces.unshift(withCommand(text, command("machine", "reboot", ...isEveryHost ? [] : hosts)));
  }
  const shown = pieces.slice(0, Math.max(1, room));
  const more = pieces.length - shown.length;
  if (more > 0) shown.push([`and ${more} more: muster status --verbose`]);
  return section("Advice:", shown.flat()).flatMap((line) => fitted(line, paint));
}

/** Says what three hosts would add, if the cluster has one. */
export function oneHostLines({ view }: Snapshot, paint: Paint): string[] {
  const hosts = view.members.filter(({ tags, removed, superseded }) =>
    DEPLOYS_TAG in tags && !removed && !superseded
  );
  if (hosts.length !== 1) return [];
  const lines = section("One host:", [
    "With three, any one may fail: programs move, volumes with a standby fail over, and " +
    "replicated databases lose no commit",
    "Next: muster machine add HOST HOST",
  ]);
  return lines.flatMap((line) => fitted(line, paint));
}

/** With less `room` than usual, the effects lose their details, and the rest share one line. */
function effectLines(effects: readonly Problem[], room: number): string[] {
  if (room >= SHOWN_PROBLEMS) return firstLines(effects, (effect) => [`- ${problemText(effect)}`]);
  // The count takes a line itself.
  const shown = effects.length <= room + 1 ? effects : effects.slice(0, room);
  const rest = effects.slice(shown.length);
  const lines = shown.map(({ message }) => `- ${message}`);
  if (rest.length === 0) return lines;
  const names = new Set(rest.map(({ subject }) => subject.app ?? subject.name));
  const where = namesText([...names].sort());
  return [...lines, `and ${rest.length} more, in ${where}: muster status --verbose`];
}

/** The lines of the first `SHOWN_PROBLEMS` problems, and a count of the rest. */
function firstLines(problems: readonly Problem[], linesOf: (each: Problem) => string[]): string[] {
  const lines = problems.slice(0, SHOWN_PROBLEMS).flatMap(linesOf);
  const more = problems.length - SHOWN_PROBLEMS;
  return more > 0 ? [...lines, `and ${more} more: --json lists all`] : lines;
}

function section(title: string, entries: readonly string[]): string[] {
  return entries.length === 0 ? [] : [title, ...entries.map((entry) => `  ${sanitize(entry)}`)];
}

/** Paints a heading, or wraps an entry with a hanging indent. A command stays whole for copying. */
function fitted(line: string, paint: Paint): string[] {
  const text = line.trimStart();
  if (text === line) return [paint("heading", line)];
  const { columns = Infinity } = paint;
  if (text.startsWith("Next: ") || displayWidth(line) <= columns) return [line];
  const indent = " ".repeat(line.length - text.length);
  const hanging = `${indent}  `;
  return wrapText(text, columns - hanging.length)
    .map((part, index) => (index === 0 ? indent : hanging) + part);
}
