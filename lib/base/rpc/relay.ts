import {
  type Clock,
  ClusterError,
  isId,
  type Json,
  type NodeId,
  OPERATE_NEEDS,
} from "../core/mod.ts";
import {
  expect,
  openObject,
  reply,
  singleService,
  type TypeOf,
  unchecked,
} from "../core/shapes/mod.ts";
import { isClusterService } from "./call_context.ts";
import type { OutgoingRequest } from "./outgoing_call.ts";
import type { MemberCalls } from "./rpc_client.ts";
import { ServedCall } from "./served_call.ts";
import type { ServiceRegistry, SystemServices } from "./service_registry.ts";
import { isLongPoll } from "./waiting_calls.ts";

/** The first hop, from the caller to the relay. `node` is the destination. */
const RELAY = "muster.relay";
/** The second hop, from the relay to the destination. `node` is the caller. */
const RELAYED = "muster.relayed";

const ENVELOPE = openObject({
  node: expect("a member's id", isId),
  service: expect(
    "the name of a system service other than the relay's",
    (name) =>
      typeof name === "string" && isClusterService(name) && name !== RELAY && name !== RELAYED,
  ),
}, { body: unchecked<Json>() });
const HOP = { request: ENVELOPE, reply: reply<Json | void>() };

type Envelope = TypeOf<typeof ENVELOPE>;

/** Wraps a call of a system service so that the member that receives it forwards it to `node`. */
export function relayedTo(node: NodeId, request: OutgoingRequest): OutgoingRequest {
  return { ...request, service: RELAY, body: wrap({ ...request, node }) };
}

/**
 * The services that carry a system call between two members that cannot reach each other.
 *
 * Relaying grants nothing: the relay applies the access rules of the inner service, the destination
 * sees the original caller, and in a secured cluster only a voter is believed about who that is.
 */
export function relayServices(
  self: NodeId,
  clock: Clock,
  registry: ServiceRegistry,
  members: MemberCalls,
): SystemServices {
  // Among members, exactly the voters may operate.
  const needs = ({ service, body = null }: Envelope) =>
    registry.callersOf(service) === "voter" ? OPERATE_NEEDS : registry.needsOf(service, body);
  const rights = [{ description: "those of the relayed call", needs }];
  const firstHop = singleService(RELAY, { from: "member" }, { ...HOP, rights });
  const secondHop = singleService(RELAYED, { from: "voter" }, HOP);
  return {
    ...firstHop.offer((call, { from = self, deadline, signal }: ServedCall) => {
      const timeoutMs = Math.max(1, Math.ceil(deadline - clock.now()));
      const body = wrap({ ...call, node: from });
      return members.call(call.node, { service: RELAYED, body, timeoutMs, signal });
    }),
    ...secondHop.offer(({ node, service, body = null }, outer: ServedCall) => {
      if (node === self) throw new ClusterError("BAD_REQUEST", "A node cannot relay to itself");
      // A relay that does not have the service lets any member through to it.
      if (registry.callersOf(service) === "voter" && !registry.mayVote(node)) {
        throw new ClusterError("FORBIDDEN", `Only members that may vote can call "${service}"`);
      }
      const inner = new ServedCall(service, node, outer.deadline, body);
      outer.onAbandoned = (reason) => inner.abandon(reason);
      return registry.serve(body, inner, { isUnstarted: true });
    }),
  };
}

function wrap({ node, service, body = null }: Envelope): Json {
  // A draining node recognizes a long poll by its `op`, and does not wait for it.
  return { node, service, body, ...isLongPoll(service, body) && { op: "watch" } };
}
