import type { NewLine } from "../../logs/store/mod.ts";
import type { TunnelEntrance } from "../protocol/mod.ts";
import type { CommandWanted, LiveCommand } from "../live_command.ts";

/** Where a node's applications are: with its deploy agent, or with `muster dev`. */
export interface CommandSource {
  /** Prepares a one-off process. */
  command(app: string, wanted: CommandWanted, signal: AbortSignal): Promise<LiveCommand>;
  /** Whether an application still runs here. By default it always does. */
  isDeployed?(app: string): boolean;
  /** Where this member relays to a program, given as `APP/NAME`, or throws why it does not. */
  relayOf?(app: string, program: string, to?: number): Promise<TunnelEntrance>;
  /** Adds a line to its application's log. */
  log(line: NewLine): void;
}
