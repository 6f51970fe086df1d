import type { MemberState, Millis, NodeId } from "../core/mod.ts";
import type { MemberView } from "./members_view.ts";

/** What happens to a member, as `watch` names it. */
export type MemberChange =
  | "joined"
  | "alive"
  | "suspect"
  | "dead"
  | "left"
  | "removed"
  | "updated"
  | "forgotten";

/** How a program fares, as `watch` names it. */
export type ProgramChange =
  | "ready"
  | "crashed"
  | "crash-looping"
  | "hung"
  | "too-large"
  | "stopped"
  | "restarted"
  | "reloaded"
  | "held"
  | "lost";

/** Something that happened, as a node tells its program, its log and those who watch. */
export type NodeEvent =
  /** The node is a member of a cluster, founded or joined. */
  | { event: "ready"; id: NodeId; name: string; address: string; cluster: string; founded: boolean }
  /** A member came, went, or changed. */
  | {
    event: "member";
    change: MemberChange;
    member: MemberView;
    previous?: MemberState;
    /** Why, as a fragment of a sentence. */
    cause: string;
    /** The members on whose word. */
    by: NodeId[];
  }
  /** The master changed. */
  | { event: "master"; master: NodeId | null; name: string | null; term: number; reason: string }
  /** Who votes changed, or what a person should know of it: that there is no majority, for one. */
  | { event: "voters"; voters: NodeId[]; names: string[]; notes: string[] }
  /** A guest said hello. */
  | { event: "guest"; member: MemberView }
  /** An address that was tried, and what came of it. */
  | { event: "join-attempt"; address: string; ok: boolean; message: string }
  /** A node that founds together with others waits for them. */
  | { event: "gathering"; expected: number; present: string[]; message: string }
  /** Something odd that the node dealt with: a refused connection, malformed gossip. */
  | { event: "warning"; code: string; message: string }
  /** A program that serves here, or one of its workers, fares otherwise. */
  | {
    event: "program";
    program: string;
    /** The number of the worker that it is about; absent: about all of them. */
    worker?: number;
    change: ProgramChange;
    /** What happened, and what follows from it. */
    message: string;
  }
  /** A worker of a program wrote a line for people. */
  | {
    event: "line";
    program: string;
    worker: number;
    level?: string;
    text: string;
    /** The id of the trace that the call belongs to about which it is. */
    trace?: string;
  }
  /** The node leaves, as soon as the calls that are under way are answered, and so long at most. */
  | { event: "leaving"; reason: string; calls: number; withinMs: Millis }
  /** Its status page can be opened. */
  | { event: "page"; url: string }
  /** An operator changed something over HTTP. `principal` is `null` in an unsecured cluster. */
  | { event: "action"; principal: string | null; request: string; status: number }
  /** The node is no longer a member. */
  | { event: "stopped"; reason: string };

/** Called with each event, at once and in order. */
export type EventListener = (event: NodeEvent) => void;

/** Whom the parts of a node tell what happens. */
export interface EventSink {
  /** Tells it at once to all who listen. */
  emit(event: NodeEvent): void;
}

/** Whether an event quotes a worker's output or a handler's error, which may contain any data. */
export function quotesApplication(event: NodeEvent): boolean {
  return event.event === "line" || (event.event === "warning" && event.code === "HANDLER_FAILED");
}
