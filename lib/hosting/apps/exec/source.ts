import type { ImageUser } from "../../../base/core/mod.ts";
import type { NewLine } from "../../logs/store/mod.ts";
import type { RunningWorker } from "../../workers/mod.ts";
import type { Application } from "../config/mod.ts";
import type { ExecRequest, TunnelEntrance } from "../protocol/mod.ts";
import type { CommandWanted, LiveCommand } from "../live_command.ts";

/** What `exec --worker` needs of its node. */
export interface WorkerSource {
  /** The workers of a program, given as `APP/NAME`. */
  of(program: string): readonly RunningWorker[];
  /** Looks `USER` or `USER:GROUP` up in the contents of an image's files, or throws. */
  resolveUser(
    files: { passwd: string; group: string },
    wanted: string,
  ): { user: ImageUser; home: string };
}

/** Where a node's applications are: with its deploy agent, or with `muster dev`. */
export interface CommandSource {
  /** Prepares a one-off process. */
  command(app: string, wanted: CommandWanted, signal: AbortSignal): Promise<LiveCommand>;
  /** An application that runs here. Without this method, every application always does. */
  applicationOf?(app: string): Application | undefined;
  /** Absent under `muster dev`, whose workers have no sandbox. */
  readonly workers?: WorkerSource;
  /** For a tunnel: this member's local port that leads to `APP/NAME`. Throws if there is none. */
  relayOf?(
    app: string,
    program: string,
    request: Pick<ExecRequest, "to" | "tunnel">,
  ): Promise<TunnelEntrance>;
  /** Adds a line to its application's log. */
  log(line: NewLine): void;
}
