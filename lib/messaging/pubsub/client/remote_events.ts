import {
  ClusterError,
  EncodedJson,
  type Json,
  onAbort,
  type Ports,
  retry,
} from "../../../base/core/mod.ts";
import {
  type CallFate,
  type OutgoingRequest,
  PUBLISH_SERVICE,
  SUBSCRIBE_SERVICE,
} from "../../../base/rpc/mod.ts";
import { openStream, type Stream } from "../../../base/streams/mod.ts";
import { Batch, type EventRun, expand, type Loss, RESYNC_MS, SYNC_MS } from "../fanout/mod.ts";
import type { EventTransport, FeedRequest } from "./event_client.ts";
import type { Feed } from "./subscription.ts";

/** A client's connection to a member. */
export interface MemberCaller {
  /** Calls a service. */
  call(request: OutgoingRequest): Promise<Json>;
}

/** Events through a member. A subscription that loses its member moves to another. */
export function remoteEvents(
  { clock, random }: Pick<Ports, "clock" | "random">,
  client: MemberCaller,
): EventTransport {
  /** Of the newest request of plain events. */
  let newest: CallFate | undefined;
  return {
    clock,
    isUnsent: () => newest?.isUnstarted === true,
    send({ events, isAwaited, timeoutMs, traceparent }) {
      const text = `{"wait":${isAwaited},"events":${Batch.of(events).text}}`;
      const body = new EncodedJson(text) as unknown as Json;
      const service = PUBLISH_SERVICE;
      const fate = { isUnstarted: true };
      if (!isAwaited && events.length > 0) newest = fate;
      return client.call({ service, body, timeoutMs, traceparent, fate });
    },
    async open(request, signal) {
      const open = (): Promise<Feed> => openFeed(client, request, signal);
      const shouldRetry = (error: unknown): boolean =>
        error instanceof ClusterError && error.retryable;
      const pauses = { pauseMs: RESYNC_MS, longestPauseMs: SYNC_MS, random };
      let feed = await open();
      return {
        clock,
        pattern: feed.pattern,
        next: () =>
          feed.next().catch(async (error) => {
            if (!shouldRetry(error)) throw error;
            feed = await retry(clock, open, { ...pauses, signals: [signal], shouldRetry });
            return [{ lost: null }];
          }),
      };
    },
  };
}

/** Subscribes at one member, until `signal` is aborted or the connection ends. */
export async function openFeed(
  client: MemberCaller,
  request: FeedRequest,
  signal: AbortSignal,
): Promise<Feed> {
  const call = { service: SUBSCRIBE_SERVICE, body: request as Json };
  const stream: Stream<unknown> = openStream(
    { ...call, idleMs: 0 },
    (all) => {
      // Unlike cancelling the stream, this keeps its unread chunks, which are then counted.
      const end = () =>
        all.pipe.fail(new ClusterError("CANCELLED", "The subscription was cancelled"));
      all.pipe.onClose(onAbort(signal, end));
      if (signal.aborted) end();
      return client.call(all);
    },
  );
  const chunks = stream[Symbol.asyncIterator]();
  const next = async <Chunk>(): Promise<Chunk> => {
    const { done, value } = await chunks.next();
    if (done === true) throw new ClusterError("UNREACHABLE", "The member ended the subscription");
    return value as Chunk;
  };
  const { subscribed } = await next<{ subscribed: string }>();
  return { pattern: subscribed, next: () => next<(EventRun | Loss)[]>().then(expand<Loss>) };
}
