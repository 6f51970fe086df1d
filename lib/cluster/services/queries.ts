import {
  CALL_TIMEOUT_MAX_MS,
  CALL_TIMEOUT_MS,
  type Clock,
  ClusterError,
  isInteger,
  isNonEmptyString,
  type Json,
  type JsonObject,
  type Millis,
  SERVICE_NAME_CHARACTERS,
} from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import { isLive } from "../membership/swim/mod.ts";
import type { Part } from "../../base/part/mod.ts";
import {
  isClusterService,
  isSystemService,
  QUERY_SERVICE,
  type QueryAnswer,
  resultOfHandler,
  type Rpc,
  type ServedCall,
} from "../../base/rpc/mod.ts";
import { chunkOf } from "../../base/streams/mod.ts";

/** The share of its caller's time that a query waits, leaving time to report timeouts. */
const WAITED_SHARE = 0.9;

/** The component that calls a service on every member that offers it. */
export function queries(clock: Clock, membership: MembershipService, rpc: Rpc): Part {
  async function* answers(request: Json, context: ServedCall): AsyncGenerator<QueryAnswer> {
    const { service, body, timeoutMs: wantedMs } = parseQuery(request);
    const { deadline, signal, principal, trace, traceparent, tracestate } = context;
    const leftMs = Math.max(1, Math.floor((deadline - clock.now()) * WAITED_SHARE));
    const timeoutMs = Math.min(wantedMs, leftMs);
    const call = { service, body, timeoutMs, signal, principal, trace, traceparent, tracestate };
    const members = membership.members().filter(({ state, services }) =>
      isLive(state) && (isSystemService(service) || services.includes(service))
    );
    if (members.length === 0) {
      throw new ClusterError("UNKNOWN_SERVICE", `No member offers a service "${service}"`);
    }
    const slots = members.map(() => Promise.withResolvers<QueryAnswer>());
    let arrived = 0;
    for (const { id: node, name } of members) {
      void rpc.client.call(node, rpc.registry.tracer?.send(node, call) ?? call)
        // A reply that is too large for a chunk fails alone.
        .then((reply) => chunkOf({ node, name, reply }).body as unknown as QueryAnswer)
        .catch((error) => ({ node, name, error: ClusterError.from(error).toJSON() }))
        .then((answer) => slots[arrived++]?.resolve(answer));
    }
    for (const { promise } of slots) yield await promise;
  }
  return {
    name: "queries",
    services: {
      [QUERY_SERVICE]: {
        from: "anyone",
        needs(request) {
          const { service, body } = parseQuery(request);
          // Every member offers a system service, so the answers are a list of the members.
          return isSystemService(service)
            ? [{ action: "see" }]
            : rpc.registry.needsOf(service, body);
        },
        serve: (request, context) =>
          resultOfHandler(answers(request, context) as unknown as Json, context),
      },
    },
  };
}

function parseQuery(request: Json): { service: string; body: Json; timeoutMs: Millis } {
  const { service, body = null, timeoutMs = CALL_TIMEOUT_MS } = Object(request) as JsonObject;
  if (!isNonEmptyString(service, SERVICE_NAME_CHARACTERS) || isClusterService(service)) {
    const reason = 'A query needs the name of a "service" that does not start with "muster."';
    throw new ClusterError("BAD_REQUEST", reason);
  }
  if (!isInteger(timeoutMs, 1, CALL_TIMEOUT_MAX_MS)) {
    throw new ClusterError("BAD_REQUEST", `"timeoutMs" must be 1 to ${CALL_TIMEOUT_MAX_MS}`);
  }
  return { service, body: body as Json, timeoutMs };
}
