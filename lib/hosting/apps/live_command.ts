import type { ProcessSetting, ProgramPlan, Workers } from "../workers/mod.ts";

/** Whose environment a command gets, and how it holds the volumes. */
export interface CommandWanted {
  /** A program that is placed on this member; by default the application's own. */
  readonly program?: string | undefined;
  /**
   * Set for a short process that no operator has started, such as an archive's flush. A move of the
   * volume waits for it instead of being refused, and a deletion ignores it.
   */
  readonly isUpkeep?: boolean;
  /** Set for the program's own command, as in a cron run. No other command can be process 1. */
  readonly isProgram?: boolean;
}

/** Where and how a one-off process runs. Its release is kept until it is disposed of. */
export interface LiveCommand extends ProcessSetting, Disposable {
  /** The release's number. */
  readonly release: number;
  /** The program's plan, if one was named. */
  readonly plan: ProgramPlan | undefined;
  /** The working directory. */
  readonly cwd: string;
  /** The absolute paths of the links to its volumes. */
  readonly links?: readonly string[];
  /** The variables, including those of `envFile` and `allow`. */
  readonly env: Readonly<Record<string, string>>;
  /** The values of its secrets, and its token. */
  readonly secrets: Readonly<Record<string, string>>;
}

/**
 * Completes a command with its program's `envFile` and a token for its `allow` rules. Without a
 * program, it has the rules of all that are `placed` here, as it has their secrets.
 *
 * @param given disposed of with the result.
 * @param envFile the file that all programs share, for a command without a program.
 */
export async function liveCommand(
  workers: Pick<Workers, "oneOff">,
  app: string,
  placed: readonly Pick<ProgramPlan, "allow">[],
  given: LiveCommand,
  envFile?: string,
): Promise<LiveCommand> {
  const { plan, cwd, env } = given;
  const allowed = (plan ? [plan] : placed).flatMap(({ allow }) => allow ? [allow] : []);
  const own = await workers.oneOff({
    ...plan ?? (envFile !== undefined && { envFile }),
    name: `${app}/${plan?.name ?? ""}`,
    cwd,
    env,
    ...allowed.length > 0 && { allow: [...new Set(allowed.flat())] },
  }, given.secrets);
  return {
    ...given,
    ...own,
    [Symbol.dispose]() {
      own[Symbol.dispose]();
      given[Symbol.dispose]();
    },
  };
}
