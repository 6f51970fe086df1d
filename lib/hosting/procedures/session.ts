/** What a procedure needs from its caller, which is a command or the master's work on a project. */
import type { Clock, Json, Millis, NodeId } from "../../base/core/mod.ts";
import type { OutgoingRequest } from "../../base/rpc/mod.ts";
import type { MemberProgram } from "../../messaging/client/surveys/mod.ts";
import type { AppReply, AppRequest } from "../apps/protocol/mod.ts";

/** What long work is doing now. */
export interface Activity {
  /** Its name, such as `load`. */
  readonly step: string;
  /** How much it has done, if it counts bytes. */
  readonly bytes?: number;
  /** How much it has to do, if that is known. */
  readonly totalBytes?: number;
}

/** Access to the cluster, and to the person who follows the work. */
export interface Session {
  /** The clock for waits. */
  readonly clock: Clock;
  /** Ends the work. Requests then fail. */
  readonly signal: AbortSignal;
  /** Calls a system service, on the member `node` if the request names one. */
  readonly client: { call(request: OutgoingRequest): Promise<Json> };
  /** Sends a request to the master, repeating it for up to `timeoutMs`. */
  ask<Request extends AppRequest>(
    request: Request,
    timeoutMs?: Millis,
  ): Promise<AppReply<Request["op"]>>;
  /** The programs of one member, or of all that answer. */
  programs(member?: NodeId): Promise<readonly MemberProgram[]>;
  /** Reports a line of progress. */
  say(line: string): void;
  /** Reports warnings. */
  warn(warnings: readonly string[]): void;
  /** Shows an activity, until the next one or the next line. */
  show(activity: Activity): void;
}
