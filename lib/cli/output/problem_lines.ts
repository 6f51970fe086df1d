import { formatAge } from "../../base/core/mod.ts";
import { namesText, type Problem } from "../../monitoring/problems/mod.ts";
import { SHOWN_PROBLEMS } from "../limits.ts";
import { sanitize } from "../terminal/mod.ts";

/**
 * Formats the cluster's problems for `muster status`. Each root cause is followed by the problems
 * that it causes and by the command to run next. Mere advice comes last, in its own section.
 */
export function problemLines(
  problems: readonly Problem[],
  now: number,
  effectRoom = SHOWN_PROBLEMS,
): string[] {
  const byCause = Map.groupBy(problems, ({ cause }) => cause);
  const roots = byCause.get(undefined) ?? [];
  const linesOf = (root: Problem): string[] => {
    const { id, message, next, since, planned } = root;
    const age = since === null ? [] : [`for ${formatAge(Math.max(0, now - since))}`];
    const remarks = [...age, ...planned ? [`planned: ${planned.kind}`] : []].join(", ");
    return [
      problemText(root) + (remarks && ` (${remarks})`),
      ...effectLines(byCause.get(id) ?? [], effectRoom),
      ...message.includes(next) || root.code === "APP_NOTE" ? [] : [`  Next: ${next}`],
    ];
  };
  const section = (title: string, some: Problem[]): string[] =>
    some.length === 0 ? [] : [title, ...indented(some, linesOf)];
  return [
    ...section("Needs attention:", roots.filter(({ severity }) => severity !== "advice")),
    ...section("Advice:", roots.filter(({ severity }) => severity === "advice")),
  ].map((line) => sanitize(line));
}

/** A problem's message with its detail, not sanitized. */
export function problemText({ message, detail }: Problem): string {
  return detail === undefined ? message : `${message}: ${detail}`;
}

/** With less `room` than usual, the effects lose their details, and the rest share one line. */
function effectLines(effects: readonly Problem[], room: number): string[] {
  if (room >= SHOWN_PROBLEMS) return indented(effects, (effect) => [`- ${problemText(effect)}`]);
  // The count takes a line itself.
  const shown = effects.length <= room + 1 ? effects : effects.slice(0, room);
  const rest = effects.slice(shown.length);
  const lines = shown.map(({ message }) => `  - ${message}`);
  if (rest.length === 0) return lines;
  const names = new Set(rest.map(({ subject }) => subject.app ?? subject.name));
  const where = namesText([...names].sort());
  return [...lines, `  and ${rest.length} more, in ${where}: muster status --verbose`];
}

/** The indented lines of the first `SHOWN_PROBLEMS` problems, and a count of the rest. */
function indented(problems: readonly Problem[], linesOf: (problem: Problem) => string[]): string[] {
  const lines = problems.slice(0, SHOWN_PROBLEMS).flatMap(linesOf);
  const more = problems.length - SHOWN_PROBLEMS;
  if (more > 0) lines.push(`and ${more} more: --json lists all`);
  return lines.map((line) => `  ${line}`);
}
