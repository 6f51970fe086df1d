/** What the master, the members and the `muster` command of 0.8.0 expect of a deploy. */

/** Without this in the reply to its report, a member omits `needsRestart` and `noteCode`. */
export const ACCEPTS_NEEDS_RESTART = { acceptsNeedsRestart: true } as const;

/** For a command on a project, which a member of 0.8.0 does not know. */
export const PROJECTS_NEED_UPGRADE =
  "A command on a project needs Muster 0.9.0 on every member: finish the upgrade";

/** The answer to the first request of 0.8.0's commands on a project, which is `lock-project`. */
export const PROJECTS_NEED_COMMAND =
  "The master runs a project's operations now, which needs the muster command of 0.9.0";

/** The first release that refuses to deploy a value like `${NAME}` in `env`. */
export const REFUSES_REFERENCES = "0.9.0";

/** A member's answer to a master that would relay a move as a tar stream. */
export const MOVE_NEEDS_UPGRADE = "a move needs Muster 0.9.0 on every member: finish the upgrade";

/** For each of these top-level fields, the field that 0.8.0 adds to every program. */
const VERSION_MARKS: Readonly<Record<string, string>> = {
  env: "needsTopLevelEnv",
  secrets: "needsTopLevelSecrets",
  volumes: "needsVolumes",
  uses: "needsUses",
  names: "needsNames",
  environmentOf: "needsEnvironments",
  image: "needsImage",
  runtime: "needsRuntime",
  users: "needsImageUsers",
  standby: "needsStandby",
  project: "needsProject",
};

interface Application {
  readonly programs: Readonly<Record<string, object>>;
  readonly volumes?: Readonly<Record<string, { readonly seed?: unknown }>>;
}

/**
 * An application as 0.8.0 would store it. A master of that release compares a deploy with the live
 * release field by field, so without the marks it would roll out an unchanged file again.
 *
 * @internal
 */
export function withVersionMarks<Stored extends Application>(application: Stored): Stored {
  const marks = Object.keys(application).flatMap((field) => VERSION_MARKS[field] ?? []);
  if (Object.values(application.volumes ?? {}).some(({ seed }) => seed)) marks.push("needsSeed");
  const added = Object.fromEntries(marks.map((mark) => [mark, true]));
  const programs = Object.entries(application.programs)
    .map(([name, program]) => [name, { ...program, ...added }]);
  return { ...application, programs: Object.fromEntries(programs) };
}

/** The applications that a master and a member of 0.8.0 can have. */
export const PREVIOUS_APPS = 64;

interface Described {
  readonly notes: readonly string[];
  readonly failedRollouts?: readonly { readonly kind: string; readonly isCanceled: boolean }[];
}

/**
 * An application's view with the `problems` that 0.8.0 takes from the master. Without that field,
 * its `status` and its console check no application.
 *
 * @internal
 */
export function withProblems<View extends Described>(view: View): View {
  const rollouts = (view.failedRollouts ?? []).map(({ kind, isCanceled }) => ({
    kind: "rollout",
    level: isCanceled ? "doubtful" : "bad",
    message: `a rollout (${kind}) ${isCanceled ? "was canceled" : "has failed"}`,
  }));
  const notes = view.notes.map((message) => ({ kind: "note", level: "doubtful", message }));
  return { ...view, problems: [...rollouts, ...notes] };
}
