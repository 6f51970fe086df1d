import {
  CALL_TIMEOUT_MAX_MS,
  CALL_TIMEOUT_MS,
  type Clock,
  ClusterError,
  isNonEmptyString,
  type Json,
  SEE_NEEDS,
  SERVICE_NAME_CHARACTERS,
} from "../../base/core/mod.ts";
import {
  expect,
  integer,
  openObject,
  reply,
  singleService,
  type TypeOf,
  unchecked,
} from "../../base/core/shapes/mod.ts";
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

const QUERY = openObject({
  service: expect(
    'the name of a service that does not start with "muster."',
    (name) => isNonEmptyString(name, SERVICE_NAME_CHARACTERS) && !isClusterService(name),
  ),
}, { body: unchecked<Json>(), timeoutMs: integer(1, CALL_TIMEOUT_MAX_MS) });

type Query = TypeOf<typeof QUERY>;

/** The component that calls a service on every member that offers it. */
export function queries(clock: Clock, membership: MembershipService, rpc: Rpc): Part {
  async function* answers(query: Query, context: ServedCall): AsyncGenerator<QueryAnswer> {
    const { service, body = null, timeoutMs: wantedMs = CALL_TIMEOUT_MS } = query;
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
  // Every member offers a system service, so the answers are a list of the members.
  const needs = ({ service, body = null }: Query) =>
    isSystemService(service) ? SEE_NEEDS : rpc.registry.needsOf(service, body);
  const services = singleService(QUERY_SERVICE, { from: "anyone" }, {
    request: QUERY,
    reply: reply<Json | void>(),
    rights: [{ description: "those of the call", needs }],
  }).offer((query, context: ServedCall) => resultOfHandler(answers(query, context), context));
  return { name: "queries", services };
}
