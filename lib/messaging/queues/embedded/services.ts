/** What members ask of each other for the embedded engine. @module */
import type { Millis } from "../../../base/core/mod.ts";
import {
  array,
  openObject,
  reply,
  shape,
  type SingleService,
  singleService,
  string,
  unchecked,
} from "../../../base/core/shapes/mod.ts";
import {
  carriedOfRequest,
  needsOfQueueRequest,
  parseQueueRequest,
  type QueueCaller,
  type QueueRequest,
} from "../protocol/mod.ts";

/** A request on its way to the master. The RPC layer reads `waitMs`, to recognize a long poll. */
type Forwarded =
  & Pick<QueueCaller, "principal" | "replyQueues" | "traceparent">
  & { readonly request: QueueRequest; readonly waitMs?: Millis };

/** Executes a request that another member has authorized. */
export const QUEUE_MASTER: SingleService<Forwarded, unknown> = singleService<Forwarded, unknown>(
  "muster.queue-master",
  { from: "member", carried: carriedOfRequest("body.request") },
  {
    request: openObject({
      request: shape<QueueRequest>({}, (value) => void parseQueueRequest(value)),
    }, {
      principal: string,
      replyQueues: array(string, Number.MAX_SAFE_INTEGER),
      traceparent: string,
    }),
    reply: reply(),
    rights: [{
      description: "those of the request",
      needs: ({ request }) => needsOfQueueRequest(request),
    }],
  },
);

/** Returns a member's wall-clock time. */
export const CLOCK: SingleService<null, Millis> = singleService(
  "muster.clock",
  { from: "member" },
  { request: unchecked(), reply: reply() },
);
