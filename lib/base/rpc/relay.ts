import {
  type Clock,
  ClusterError,
  isId,
  isJsonObject,
  type Json,
  type NodeId,
  OPERATE_NEEDS,
} from "../core/mod.ts";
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

interface Envelope {
  readonly node: NodeId;
  readonly service: string;
  readonly body: Json;
}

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
  return {
    [RELAY]: {
      from: "member",
      needs: (envelope) => {
        const { service, body } = unwrap(envelope);
        // Among members, exactly the voters may operate.
        const isForVoters = registry.callersOf(service) === "voter";
        return isForVoters ? OPERATE_NEEDS : registry.needsOf(service, body);
      },
      serve: (envelope, { from = self, deadline, signal }) => {
        const call = unwrap(envelope);
        const timeoutMs = Math.max(1, Math.ceil(deadline - clock.now()));
        const body = wrap({ ...call, node: from });
        return members.call(call.node, { service: RELAYED, body, timeoutMs, signal });
      },
    },
    [RELAYED]: {
      from: "voter",
      serve: (envelope, outer) => {
        const { node, service, body } = unwrap(envelope);
        if (node === self) throw new ClusterError("BAD_REQUEST", "A node cannot relay to itself");
        // An older relay does not know a newer service, and lets any member through to it.
        if (registry.callersOf(service) === "voter" && !registry.mayVote(node)) {
          throw new ClusterError("FORBIDDEN", `Only members that may vote can call "${service}"`);
        }
        const inner = new ServedCall(service, node, outer.deadline, body);
        outer.onAbandoned = (reason) => inner.abandon(reason);
        return registry.serve(body, inner, { isUnstarted: true });
      },
    },
  };
}

function wrap({ node, service, body }: Envelope): Json {
  // A draining node recognizes a long poll by its `op`, and does not wait for it.
  return { node, service, body, ...isLongPoll(service, body) && { op: "watch" } };
}

function unwrap(envelope: Json): Envelope {
  const { node, service, body = null } = isJsonObject(envelope)
    ? envelope
    : {} as Partial<Envelope>;
  const isRelayable = typeof service === "string" && isClusterService(service) &&
    service !== RELAY && service !== RELAYED;
  if (isId(node) && isRelayable) return { node, service, body: body as Json };
  throw new ClusterError("BAD_REQUEST", 'A relayed call needs a "node" and a system "service"');
}
