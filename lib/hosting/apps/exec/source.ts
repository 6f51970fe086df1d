import type { NewLine } from "../../logs/store/mod.ts";
import type { RunningWorker } from "../../workers/mod.ts";
import type { Application } from "../config/mod.ts";
import type { TunnelEntrance } from "../protocol/mod.ts";
import type { CommandWanted, LiveCommand } from "../live_command.ts";

/** Where a node's applications are: with its deploy agent, or with `muster dev`. */
export interface CommandSource {
  /** Prepares a one-off process. */
  command(app: string, wanted: CommandWanted, signal: AbortSignal): Promise<LiveCommand>;
  /** An application that runs here. Without this method, every application always does. */
  applicationOf?(app: string): Application | undefined;
  /** The workers of a program, given as `APP/NAME`. Absent under `muster dev`. */
  workersOf?(program: string): readonly RunningWorker[];
  /** Where this member relays to a program, given as `APP/NAME`, or throws why it does not. */
  relayOf?(app: string, program: string, to?: number): Promise<TunnelEntrance>;
  /** Adds a line to its application's log. */
  log(line: NewLine): void;
}
