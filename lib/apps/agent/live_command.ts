import type { ProgramPlan } from "../../workers/mod.ts";

/** Whose environment a command gets. */
export interface CommandWanted {
  /** A program that is placed on this member; by default the application's own. */
  readonly program?: string | undefined;
}

/** Where and how a one-off process runs. Its release is kept until it is disposed of. */
export interface LiveCommand extends Disposable {
  /** The release's number. */
  readonly release: number;
  /** The program's plan, if one was named. */
  readonly plan: ProgramPlan | undefined;
  /** The working directory. */
  readonly cwd: string;
  /** The variables, without the secrets. */
  readonly env: Readonly<Record<string, string>>;
  /** The values of its secrets. */
  readonly secrets: Readonly<Record<string, string>>;
}
