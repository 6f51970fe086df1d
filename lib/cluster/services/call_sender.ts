import { ClusterError, type Json, type NodeId, turnOf } from "../../base/core/mod.ts";
import { type OutgoingRequest, type Rpc, unsent } from "../../base/rpc/mod.ts";
import type { PeerPool } from "../../base/transport/mod.ts";
import type { CalledService } from "./called_service.ts";
import { CALLS_PASSED_ON } from "./limits.ts";
import type { ServiceNode } from "./member_chooser.ts";

/** Sends calls to the members that were chosen for them. */
export class CallSender {
  readonly #node: ServiceNode;
  readonly #peers: Pick<PeerPool, "loadOf">;
  readonly #rpc: Rpc;

  /** Sends through `rpc`. */
  constructor(node: ServiceNode, peers: Pick<PeerPool, "loadOf">, rpc: Rpc) {
    this.#node = node;
    this.#peers = peers;
    this.#rpc = rpc;
  }

  /** Sends a balanced call, which is the probe if the member's breaker is not closed. */
  send({ breakers }: CalledService, node: NodeId, request: OutgoingRequest): Promise<Json> {
    if (!breakers.areClosed) breakers.of(node).sent(turnOf(this.#node.ports.clock));
    return request.fate === undefined ? this.sendTo(node, request) : this.passOn(node, request);
  }

  /** Sends a call to a specific member, with tracing. */
  sendTo(node: NodeId, request: OutgoingRequest): Promise<Json> {
    const { client, registry: { tracer } } = this.#rpc;
    return client.call(node, tracer === undefined ? request : tracer.send(node, request));
  }

  /** Proxies a client's call, leaving room on the connection for this node's own calls. */
  passOn(node: NodeId, request: OutgoingRequest): Promise<Json> {
    if (node !== this.#node.id && this.#peers.loadOf(node) >= CALLS_PASSED_ON) {
      const reason = `${CALLS_PASSED_ON} calls are already queued for that member`;
      const { clock } = this.#node.ports;
      return unsent(request, new ClusterError("OVERLOADED", reason), clock.now());
    }
    return this.sendTo(node, request);
  }
}
