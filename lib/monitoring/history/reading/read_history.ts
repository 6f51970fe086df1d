import { isLive, type Millis } from "../../../base/core/mod.ts";
import type { RequestOf } from "../../../base/core/shapes/mod.ts";
import { readMembersView } from "../../../base/wire/mod.ts";
import { askEach, type SurveyAccess, timeOfView } from "../../../messaging/client/surveys/mod.ts";
import { isMark } from "../mark.ts";
import { isStep, type Range, RANGES } from "../series.ts";
import { HISTORY_SERVICE } from "../services.ts";
import { mergeMarks, mergeSteps, type Point, type SeenMark } from "./merge.ts";

/** Whose history an answer includes, by the members' names. */
export interface Coverage {
  /** The members that it includes. */
  readonly recorded: readonly string[];
  /** Those that are down, or did not answer. */
  readonly unreachable: readonly string[];
  /** Those that keep no history: they have no data directory. */
  readonly unrecorded: readonly string[];
}

/** The history of one subject. */
export interface StoredPoints extends Coverage {
  /** The time between points. */
  readonly stepMs: Millis;
  /** Oldest first. */
  readonly points: Point[];
}

/** What has happened in the cluster: the *marks* (events, such as deploys) on its charts. */
export interface StoredMarks extends Coverage {
  /** Oldest first. */
  readonly marks: SeenMark[];
}

/** Reads the history of `cluster`, or of a subject such as `app shop`. */
export async function readPoints(
  access: SurveyAccess,
  range: Range,
  subject: string,
  wallTime: number,
): Promise<StoredPoints> {
  const { items, coverage, view } = await askAll(access, { range, subject }, "steps");
  const steps = items.map(({ item }) => item).filter(isStep);
  const points = mergeSteps(subject, range, steps, timeOfView(view, wallTime));
  return { points, stepMs: RANGES[range].stepMs, ...coverage };
}

/** Reads the marks of a range. */
export async function readMarks(access: SurveyAccess, range: Range): Promise<StoredMarks> {
  const { items, coverage } = await askAll(access, { range }, "marks");
  const marks = items.flatMap(({ member, item }) => isMark(item) ? { member, mark: item } : []);
  return { marks: mergeMarks(marks), ...coverage };
}

interface Answers {
  readonly view: ReturnType<typeof readMembersView>;
  /** The entries of all members' lists, not yet validated. */
  readonly items: { member: string; item: unknown }[];
  readonly coverage: Coverage;
}

async function askAll(
  access: SurveyAccess,
  request: RequestOf<typeof HISTORY_SERVICE>,
  list: "steps" | "marks",
): Promise<Answers> {
  const view = readMembersView(await access.ask({ type: "members" }));
  const living = view.members.filter(({ state }) => isLive(state));
  const { answers, silent } = await askEach(access, living, async ({ id: node }, timeoutMs) => {
    const reply = await HISTORY_SERVICE.call(
      request,
      (service, body) => access.client.call({ service, node, body, timeoutMs }),
    );
    return Array.isArray(reply?.[list]) ? reply[list] as unknown[] : undefined;
  });
  // A voter that left is expected back, unless it was removed or its name reused (`superseded`).
  const down = view.members.filter(({ state, role, removed, superseded }) =>
    !removed && !superseded && (state === "dead" || (state === "left" && role === "voter"))
  );
  const recorded = answers.filter(({ answer }) => answer).map(({ member }) => member.name);
  const unreachable = [...down, ...silent.map(({ member }) => member)].map(({ name }) => name);
  const unrecorded = living.map(({ name }) => name)
    .filter((name) => !recorded.includes(name) && !unreachable.includes(name));
  const items = answers.flatMap(({ member, answer = [] }) =>
    answer.map((item) => ({ member: member.name, item }))
  );
  return { view, items, coverage: { recorded, unreachable, unrecorded } };
}
