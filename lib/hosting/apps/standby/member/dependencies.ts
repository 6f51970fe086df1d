import type { Millis, Processes, Signal } from "../../../../base/core/mod.ts";
import type { NodeContext } from "../../../../base/part/mod.ts";
import type { MemberCalls } from "../../../../base/rpc/mod.ts";
import type { Application } from "../../config/mod.ts";
import type { Assignment } from "../../rollout/mod.ts";
import type { MemberVolumes, VolumePlace, VolumeUse } from "../../volumes/mod.ts";
import type { HolderReport } from "../messages.ts";

/** What a member needs to hold an application's volumes, or to keep their standby copy. */
export interface StandbyDependencies {
  /** This node. */
  readonly node: NodeContext;
  /** Starts tools, and kills programs when the holder's lease ends. */
  readonly processes: Processes;
  /** Whether the node has `--isolate`. */
  readonly isolates: boolean;
  /** The directories of its volumes. */
  readonly volumes: MemberVolumes;
  /** Calls other members. */
  readonly members: MemberCalls;
  /** Calls the master's `LEASE_SERVICE`. */
  requestLease(report: HolderReport, timeoutMs: Millis, signal: AbortSignal): Promise<boolean>;
  /** What may have a volume's files open on this member, such as programs or commands. */
  useOf(place: VolumePlace): VolumeUse;
  /** Whether every release of an application that has or may get processes here has `standby`. */
  isFenced(app: string): boolean;
  /** Adds a line to an application's log. */
  log(app: string, level: "info" | "warning", text: string): void;
}

/** The dependencies, and what belongs to one application. */
export interface AppContext extends StandbyDependencies {
  /** The application's name. */
  readonly app: string;
  /** Emitted after each new assignment. */
  readonly onAssigned: Signal;
  /** Aborted when the node stops, or the application is gone. */
  readonly over: AbortSignal;
  /** Its latest assignment from the master; empty if it is no longer deployed. */
  assignment(): Partial<Assignment>;
  /** The releases whose programs may have processes here. */
  releases(): readonly Application[];
  /** Loads the code that copies files. */
  loadRounds(): Promise<typeof import("../rounds/mod.ts")>;
}
