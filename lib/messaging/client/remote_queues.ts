import {
  afterLostAttempt,
  isUrgent,
  type QueueEngine,
  QUEUES,
  waitOf,
} from "../queues/protocol/mod.ts";
import { Doubt } from "../../cluster/state/access/mod.ts";
import type { FailoverClient } from "./failover_client.ts";

/** Milliseconds to wait for one member before trying another. */
const TRY_MS = 1_000;

/** The cluster's queue engine, as a client reaches it through any member. */
export function remoteQueues(client: FailoverClient): QueueEngine {
  return {
    isRemote: true,
    async execute(request, { timeoutMs, signal, traceparent }): Promise<never> {
      const patience = {
        timeoutMs,
        tryMs: TRY_MS,
        signal,
        traceparent,
        isPaced: !isUrgent(request),
      };
      const doubt = new Doubt();
      const reply = await QUEUES.call(
        request,
        (service, body) => client.askMaster(service, body, patience, waitOf(request), doubt),
      ) as never;
      return doubt.isUnknown ? afterLostAttempt(request, reply) : reply;
    },
  };
}
