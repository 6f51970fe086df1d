import type { MemberProgram } from "../../messaging/client/surveys/mod.ts";
import { exposureText, failingText } from "../../base/wire/mod.ts";

/** Warns of programs that fail their requests or listen beyond loopback. It does not sanitize. */
export function webWarnings(programs: readonly MemberProgram[]): string[] {
  return [...failureLines(programs), ...exposureLines(programs)];
}

function failureLines(programs: readonly MemberProgram[]): string[] {
  const failing = programs.filter(({ http }) => http?.isFailing);
  return Array.from(
    Map.groupBy(failing, ({ program }) => program),
    ([program, all]) =>
      `On ${all.map(({ member }) => member.name).join(", ")}: ${failingText(program)}`,
  );
}

function exposureLines(programs: readonly MemberProgram[]): string[] {
  const exposed = programs.filter(({ exposedAt }) => typeof exposedAt === "string");
  return Array.from(Map.groupBy(exposed, ({ program }) => program), ([program, all]) => {
    const [{ exposedAt, member }] = all as [MemberProgram];
    const others = all.length > 1 ? `, and on ${all.length - 1} more` : "";
    return `${program} ${exposureText(`${exposedAt} on ${member.name}${others}`)}`;
  });
}
