import type { MemberState, Millis, NodeId } from "../core/mod.ts";
import type { MemberView } from "./members_view.ts";

/** A change of a member, as `watch` reports it. */
export type MemberChange =
  | "joined"
  | "alive"
  | "suspect"
  | "dead"
  | "left"
  | "removed"
  | "updated"
  | "forgotten";

/** A change of a supervised program, as `watch` reports it. */
export type ProgramChange =
  | "ready"
  | "crashed"
  | "crash-looping"
  | "hung"
  | "failing"
  | "too-large"
  | "stopped"
  | "restarted"
  | "reloaded"
  | "held"
  | "lost";

/** An event that a node reports to its application, its log and watchers. */
export type NodeEvent =
  /** The node has founded or joined a cluster. */
  | { event: "ready"; id: NodeId; name: string; address: string; cluster: string; founded: boolean }
  /** A member joined, left or changed. */
  | {
    event: "member";
    change: MemberChange;
    member: MemberView;
    previous?: MemberState;
    /** Why, as a fragment of a sentence. */
    cause: string;
    /** The members that reported the change. */
    by: NodeId[];
  }
  /** The master changed. */
  | { event: "master"; master: NodeId | null; name: string | null; term: number; reason: string }
  /** The voters changed, or there is a notice about them, such as a lost majority. */
  | { event: "voters"; voters: NodeId[]; names: string[]; notes: string[] }
  /** A guest connected. */
  | { event: "guest"; member: MemberView }
  /** The result of trying to join through an address. */
  | { event: "join-attempt"; address: string; ok: boolean; message: string }
  /** The node is waiting for the other founding members. */
  | { event: "gathering"; expected: number; present: string[]; message: string }
  /** A problem that the node handled, such as a refused connection or malformed gossip. */
  | { event: "warning"; code: string; message: string }
  /** A supervised program, or one of its workers, changed state. */
  | {
    event: "program";
    program: string;
    /** The worker's number; absent if the event concerns the whole program. */
    worker?: number;
    change: ProgramChange;
    /** What happened, and its consequence. */
    message: string;
  }
  /** A worker logged a line. */
  | {
    event: "line";
    program: string;
    worker: number;
    level?: string;
    text: string;
    /** The trace id of the call that the line is about. */
    trace?: string;
  }
  /** The node will leave once its `calls` in flight finish, or after `withinMs`. */
  | { event: "leaving"; reason: string; calls: number; withinMs: Millis }
  /** The web console is listening. */
  | { event: "page"; url: string }
  /** An operator changed something over HTTP. `principal` is `null` in an unsecured cluster. */
  | { event: "action"; principal: string | null; request: string; status: number }
  /** The node is no longer a member. */
  | { event: "stopped"; reason: string };

/** Called synchronously with each event, in order. */
export type EventListener = (event: NodeEvent) => void;

/** Receives the events of a node's parts. */
export interface EventSink {
  /** Delivers an event synchronously to all listeners. */
  emit(event: NodeEvent): void;
}

/** Whether an event quotes a worker's output or a handler's error, which may contain any data. */
export function quotesApplication(event: NodeEvent): boolean {
  return event.event === "line" || (event.event === "warning" && event.code === "HANDLER_FAILED");
}

/** A job's own id, in either queue engine. */
const JOB_ID = /^"?([0-9a-z]{8}|[0-9a-f]{11})-\d+"?$/;

/** An event for those who may not read jobs: a producer's id for a job may contain any data. */
export function withoutProducerIds(event: NodeEvent): NodeEvent {
  if (event.event !== "action") return event;
  const request = event.request
    .replace(
      /(?<=^\w+ \/api\/v1\/queues\/[^/ ]+\/jobs\/)[^/? ]+/,
      (id) => JOB_ID.test(id) ? id : "***",
    )
    .replace(
      /(?<="ids":\[).*/s,
      (ids) => ids.replace(/"(\\.|[^"\\])*"?/gs, (id) => JOB_ID.test(id) ? id : '"***"'),
    );
  return { ...event, request };
}
