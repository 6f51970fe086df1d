import type { SilentMember } from "../../messaging/client/surveys/mod.ts";
import { type Paint, sanitize } from "../terminal/mod.ts";

/** A line for each member that did not answer. */
export function silentLines(silent: readonly SilentMember[], paint: Paint): string[] {
  return silent.map(({ member, error }) =>
    paint("bad", `${sanitize(member.name)} did not answer: ${sanitize(error.message)}`)
  );
}
