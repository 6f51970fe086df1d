import type { EmbeddedQueues, EngineContext } from "./embedded/mod.ts";
import type { QueueEngine, QueueInfo, ScheduleInfo } from "./protocol/mod.ts";
import type { ServiceDispatch } from "./service_dispatch.ts";

/** What an engine that stores queues outside the cluster gets from its node. */
export interface ExternalContext
  extends Pick<EngineContext, "node" | "consensus" | "allows" | "hold"> {
  /** The engine that it replaces, which may still hold queues; absent with the etcd backend. */
  readonly embedded: EmbeddedQueues | undefined;
  /** On the master: connects queues with their `to` services. */
  readonly announce: ServiceDispatch["announce"];
  /** Reads the bound topics, so that events on others can pass during an outage. */
  readonly learnBindings: () => void;
}

/** An engine that stores queues outside the cluster. */
export interface ExternalEngine extends QueueEngine {
  /** All queues as last read, if this node is the master; otherwise none. */
  overview(): QueueInfo[];
  /** All schedules, likewise. */
  schedules(): ScheduleInfo[];
  /** Whether the master can use its database; `undefined` on other members. */
  isUp(): boolean | undefined;
  /** Ends its work and closes its connections. */
  stop(): Promise<void>;
}
