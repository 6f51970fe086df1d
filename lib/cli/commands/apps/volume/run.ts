import type { Millis } from "../../../../base/core/mod.ts";
import type { ParsedArguments } from "../../../arguments/flags.ts";
import type { CommandContext } from "../../../context.ts";
import type { AppSession } from "../app_session.ts";

/** A `muster volume` command that is running. */
export interface VolumeRun {
  readonly session: AppSession;
  readonly args: ParsedArguments;
  readonly context: CommandContext;
  /** When `--timeout` expires. */
  readonly endAt: Millis;
}
