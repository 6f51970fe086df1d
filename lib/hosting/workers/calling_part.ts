import type { Json, Millis } from "../../base/core/mod.ts";
import type { CallOptions, Forward, OutgoingRequest } from "../../base/rpc/mod.ts";

/** Calls services wherever they are offered. */
export interface CallingPart {
  /** See `Node.call`. */
  call(service: string, body: Json, options: CallOptions): Promise<Json>;
  /** See `ServiceCalls.forward`. */
  forward(request: OutgoingRequest, forward: Forward, deadline: Millis): Promise<Json>;
  /** See `ServiceCalls.localCallsOf`. */
  localCallsOf(service: string, slots: number): number;
}
