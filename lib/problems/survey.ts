import { type SurveyAccess, timeOfView } from "../client/surveys/mod.ts";
import type { Clock } from "../core/mod.ts";
import { readMembersView } from "../wire/mod.ts";
import type { ProblemList } from "./problem.ts";

/** Gathers the parts' reports, and lists the problems in them. */
export class ProblemSurvey {
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Throws a `ClusterError` only if the contacted member does not answer. */
  async look(access: SurveyAccess): Promise<ProblemList> {
    const view = readMembersView(await access.ask({ type: "members" }));
    const time = timeOfView(view, this.#clock.wallTime());
    const missing = ["master", "apps", "backups", "channels"] as const;
    return { time, problems: [], events: [], missing, isHeld: false };
  }
}
