import type { MemberProgram } from "../../client/surveys/mod.ts";
import { exposureText } from "../../wire/mod.ts";

/** A warning for each of these programs that listens beyond loopback. They are not sanitized. */
export function exposureLines(programs: readonly MemberProgram[]): string[] {
  const exposed = programs.filter(({ exposedAt }) => typeof exposedAt === "string");
  return Array.from(Map.groupBy(exposed, ({ program }) => program), ([program, all]) => {
    const [{ exposedAt, member }] = all as [MemberProgram];
    const others = all.length > 1 ? `, and on ${all.length - 1} more` : "";
    return `${program} ${exposureText(`${exposedAt} on ${member.name}${others}`)}`;
  });
}
