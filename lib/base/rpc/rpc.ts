import {
  type CarriedPaths,
  type ClusterError,
  type JsonObject,
  type LinkFailure,
  type Metric,
  type Millis,
  NO_NEEDS,
  type NodeId,
  type Ports,
} from "../core/mod.ts";
import { type Connection, type Messages, oneHandler, type PeerPool } from "../transport/mod.ts";
import { WHOLE_BODY } from "./call_context.ts";
import { DrainingCalls } from "./draining_calls.ts";
import { ConnectionCalls } from "./connection_calls.ts";
import { Handoffs, type WarningSink } from "./handoffs.ts";
import { InProcessCalls } from "./in_process_calls.ts";
import { relayServices } from "./relay.ts";
import { RpcClient } from "./rpc_client.ts";
import { RpcServer } from "./rpc_server.ts";
import { type OfferingNode, ServiceRegistry, type SystemServices } from "./service_registry.ts";
import { CALLER_MESSAGES, HANDLER_MESSAGES, type Pipe } from "../streams/mod.ts";
import type { RpcHooks, ServiceAccess } from "./hooks.ts";

/** What `Rpc` needs from its node. */
export interface CallingNode extends OfferingNode {
  /** The node's id. */
  readonly id: NodeId;
  /** Its clock. */
  readonly ports: Pick<Ports, "clock">;
  /** Gets its warnings. */
  readonly events?: WarningSink;
}

/** A node's outgoing and incoming calls, and its services. */
export class Rpc {
  /** Its section of `status`. */
  readonly name = "calls";
  /** The handlers for call and stream messages. */
  readonly messages: Messages;
  /** `echo`, which returns its request, and the relay between members. */
  readonly services: SystemServices;
  /** The services of this node. */
  readonly registry: ServiceRegistry;
  /** Makes calls. */
  readonly client: RpcClient;
  /** Serves calls. */
  readonly server: RpcServer;
  /** Outgoing calls on connections. */
  readonly calls: ConnectionCalls;
  /** The calls that this node has taken over from their callers. */
  readonly handoffs: Handoffs;
  /** Forwards that this node has followed. */
  forwards = 0;
  readonly #inProcess: InProcessCalls;
  readonly #draining = new DrainingCalls();

  /** Starts without services. Without `access`, nothing is allowed. */
  constructor(node: CallingNode, peers: PeerPool, access?: ServiceAccess, hooks: RpcHooks = {}) {
    const { id, ports: { clock } } = node;
    const { followForward } = hooks;
    this.registry = new ServiceRegistry(node, clock, access, hooks);
    this.calls = new ConnectionCalls(clock, this.#draining, followForward);
    this.handoffs = new Handoffs(clock, this.#draining, node.events);
    this.server = new RpcServer(clock, this.registry, this.#draining);
    this.#inProcess = new InProcessCalls(clock, id, this.registry, this.#draining, followForward);
    this.client = new RpcClient(id, clock, peers, this.calls, this.#inProcess);
    this.services = {
      echo: { from: "anyone", needs: () => NO_NEEDS, carried: WHOLE_BODY, serve: (body) => body },
      ...relayServices(id, clock, this.registry, this.client),
    };
    this.messages = {
      "call": this.server,
      "cancel": {
        from: "anyone",
        needs: NO_NEEDS,
        receive: (from, message) => this.server.cancel(from, message),
      },
      "reply": this.calls,
      // An `error` without a call id reports an invalid message.
      "error": this.calls,
      ...oneHandler(CALLER_MESSAGES, {
        from: "anyone",
        needs: NO_NEEDS,
        carried: (head, from) => carriedBy(this.server.pipeOf(from, head)),
        receive: (from, message) => this.server.receiveStream(from, message),
      }),
      ...oneHandler(HANDLER_MESSAGES, {
        from: "anyone",
        needs: NO_NEEDS,
        carried: (head, from) => carriedBy(this.calls.pipeOf(from, head)),
        receive: (from, message) => this.calls.receiveStream(from, message),
      }),
    };
  }

  /**
   * Starts the calls that this node has just made to itself for others. They wait for a microtask,
   * so a client's next call, which is served synchronously, would overtake them.
   */
  startPending(): void {
    this.#inProcess.startPending();
  }

  /** Forwards and streams. */
  *metrics(): Iterable<Metric> {
    yield ["muster_forwards_total", this.forwards];
    yield* this.registry.streams.metrics();
  }

  /**
   * Starts draining: withdraws the node's services, and rejects new calls as unstarted with
   * `SHUTTING_DOWN`. System services are served until `close`.
   *
   * @returns the calls now in flight, in both directions.
   */
  withdraw(): DrainingCalls {
    this.registry.withdraw();
    const { server, calls } = this;
    const running = [...this.#inProcess.ofPrograms, ...server.waitedFor, ...calls.ofPrograms];
    this.#draining.begin([...running, ...this.handoffs.held]);
    return this.#draining;
  }

  /** Offers the services again after a cancelled leave. */
  offerAgain(): void {
    this.#draining.stay();
    this.registry.offerAgain();
  }

  /** Aborts the handlers that are still running when the node stops waiting for them. */
  abandon(reason: ClusterError): void {
    this.server.abandon(reason);
    this.handoffs.abandon();
    this.#inProcess.abandon(reason);
  }

  /** Refuses all further incoming calls. */
  close(): void {
    this.registry.close();
  }

  /** Fails a closed connection's outgoing calls, and abandons its incoming calls. */
  disconnected(connection: Connection, failure: LinkFailure): void {
    this.calls.closed(connection, failure);
    this.server.closed(connection, failure);
  }

  /** When the last response was sent while leaving. */
  get lastAnswerAt(): Millis {
    return this.server.lastAnswerAt;
  }

  /** Counts of calls made, served and failed. */
  status(): JsonObject {
    return { made: this.calls.made, ...this.server.counters };
  }

  /** Stops all timers. */
  stop(): void {
    this.handoffs.abandon();
    this.calls.stop();
    this.server.stop();
    this.#inProcess.stop();
    this.registry.stop();
  }
}

/** Chunks stay encoded unless this process reads them. */
function carriedBy(pipe: Pipe | undefined): CarriedPaths | undefined {
  return pipe?.isRelayed ? WHOLE_BODY : undefined;
}
