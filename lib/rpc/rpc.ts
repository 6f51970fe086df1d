import {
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
import { CallsUnderWay } from "./calls_under_way.ts";
import { ConnectionCalls } from "./connection_calls.ts";
import { InProcessCalls } from "./in_process_calls.ts";
import { relayServices } from "./relay.ts";
import { RpcClient } from "./rpc_client.ts";
import { RpcServer } from "./rpc_server.ts";
import { type OfferingNode, ServiceRegistry, type SystemServices } from "./service_registry.ts";
import { CALLER_MESSAGES, HANDLER_MESSAGES } from "../streams/mod.ts";
import type { FollowForward } from "./outgoing_call.ts";

/** What calls need of their node. */
export interface CallingNode extends OfferingNode {
  /** Who the node is. */
  readonly id: NodeId;
  /** Its clock. */
  readonly ports: Pick<Ports, "clock">;
}

/** The calls of a node, in both directions, with the services that it has. */
export class Rpc {
  /** Its section of `status`. */
  readonly name = "calls";
  /** Calls, and what becomes of them. */
  readonly messages: Messages;
  /** `echo`, which answers with what it was sent, and the relay between members. */
  readonly services: SystemServices;
  /** The services of this node. */
  readonly registry: ServiceRegistry;
  /** Calls of this node. */
  readonly client: RpcClient;
  /** Calls of others. */
  readonly server: RpcServer;
  /** This node's calls over links. */
  readonly calls: ConnectionCalls;
  /** Forwards that this node has followed. */
  forwards = 0;
  readonly #inProcess: InProcessCalls;
  readonly #underWay = new CallsUnderWay();

  /**
   * Calls of a node, by the tags that say what it offers.
   *
   * @param tags what the node says of itself beside its services: both have one limit.
   */
  constructor(node: CallingNode, tags: Readonly<Record<string, string>>, peers: PeerPool) {
    const { id, ports: { clock } } = node;
    this.registry = new ServiceRegistry(node, tags, clock);
    this.calls = new ConnectionCalls(clock, this.#underWay);
    this.server = new RpcServer(clock, this.registry, this.#underWay);
    this.#inProcess = new InProcessCalls(clock, id, this.registry, this.#underWay);
    this.client = new RpcClient(id, clock, peers, this.calls, this.#inProcess);
    this.services = {
      echo: { from: "anyone", needs: () => NO_NEEDS, serve: (body) => body },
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
      // One without the number of a call is a complaint about something that was sent.
      "error": this.calls,
      ...oneHandler(CALLER_MESSAGES, {
        from: "anyone",
        needs: NO_NEEDS,
        receive: (from, message) => this.server.receiveStream(from, message),
      }),
      ...oneHandler(HANDLER_MESSAGES, {
        from: "anyone",
        needs: NO_NEEDS,
        receive: (from, message) => this.calls.receiveStream(from, message),
      }),
    };
  }

  /** Sets what makes the next call when a handler forwards one of this node's. */
  followForwards(follow: FollowForward): void {
    this.calls.followForward = this.#inProcess.followForward = follow;
  }

  /** Forwards and streams. */
  *metrics(): Iterable<Metric> {
    yield ["muster_forwards_total", this.forwards];
    yield* this.registry.streams.metrics();
  }

  /**
   * The node leaves: its services are withdrawn, and new calls of others are answered with
   * `SHUTTING_DOWN`, unstarted. What the cluster needs of a member is served on, until `close`.
   *
   * @returns the calls that are under way now, of both directions.
   */
  withdraw(): CallsUnderWay {
    this.registry.withdraw();
    const { server, calls } = this;
    this.#underWay.begin([...this.#inProcess.ofPrograms, ...server.waitedFor, ...calls.ofPrograms]);
    return this.#underWay;
  }

  /** The node is told to stay: what it offered it offers again. */
  offerAgain(): void {
    this.#underWay.stay();
    this.registry.offerAgain();
  }

  /** Tells the handlers that still run that the node goes without waiting for them. */
  abandon(reason: ClusterError): void {
    this.server.abandon(reason);
    this.#inProcess.abandon(reason);
  }

  /** Refuses every call of others from now on. */
  close(): void {
    this.registry.close();
  }

  /** A connection is over: what waited for it fails, what was served for it is abandoned. */
  disconnected(connection: Connection, failure: LinkFailure): void {
    this.calls.closed(connection, failure);
    this.server.closed(connection, failure);
  }

  /** When the last answer was sent, once the node leaves. */
  get lastAnswerAt(): Millis {
    return this.server.lastAnswerAt;
  }

  /** How many calls were made, and served, and how many of those failed. */
  status(): JsonObject {
    return { made: this.calls.made, ...this.server.counters };
  }

  /** Sets no more timers. */
  stop(): void {
    this.calls.stop();
    this.server.stop();
    this.#inProcess.stop();
    this.registry.stop();
  }
}
