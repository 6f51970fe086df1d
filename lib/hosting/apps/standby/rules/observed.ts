/**
 * The input of the standby rules, apart from the replicated record: what the master has heard from
 * the holder (the member that has the volumes), the standby and the other members.
 */
import type { Millis, NodeId } from "../../../../base/core/mod.ts";
import type { NamedMember, StandbyRecord } from "../../records.ts";
import { HOLDER_SILENT_MS } from "../limits.ts";
import type { HolderReport, StoredRound } from "../messages.ts";

/** A member, as it matters to one application's standby. */
export interface StandbyHost {
  /** Whether it is up and reports. */
  readonly isPresent: boolean;
  /** Whether it stopped gracefully. */
  readonly hasLeft: boolean;
  /** Whether its node has just started, and may not have reported yet. */
  readonly isStarting: boolean;
  /** Whether it is drained. */
  readonly isDrained: boolean;
  /** The time since its last report; `Infinity` if it has been removed. */
  readonly silentMs: Millis;
  /**
   * Why this member could never run the application, as in "it may not vote". Unknown until it
   * reports.
   */
  readonly unfit: string | undefined;
  /** For how long rounds (transfers of the files) to it have failed; 0 unless it is the standby. */
  readonly failingMs: Millis;
  /** Whether rounds have lately kept failing on it. */
  readonly hasFailedRounds: boolean;
  /** Whether it has switched to the live release, or to that of a rollout. */
  readonly hasRelease: boolean;
}

/** What the master observes, apart from the record. A new master starts all its times at 0. */
export interface StandbyObserved {
  /** Unix milliseconds. */
  readonly wallTime: number;
  /** The time since this master saw a new holder, a first round, or a new `barrier`. */
  readonly waitedMs: Millis;
  /** The holder's last report to this master. */
  readonly report: HolderReport | undefined;
  /** The time since that report. */
  readonly silentMs: Millis;
  /**
   * A recent answer of the standby. The master asks for it only while the holder is not working.
   */
  readonly stored: StoredRound | undefined;
  /** Describes a member. */
  host(id: NodeId): StandbyHost;
  /** The members other than the holder that could be a new standby, the best first. */
  candidates(): readonly NamedMember[];
}

/** Whether the holder renews its lease, and has the current files. */
export function isHolderWorking(
  { needsAdoption }: StandbyRecord,
  { report, silentMs }: StandbyObserved,
): boolean {
  return report !== undefined && !report.loss && silentMs < HOLDER_SILENT_MS && !needsAdoption;
}
