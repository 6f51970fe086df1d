/** What is known about a cluster at one time: the only input of the rules. */
import type { AppList } from "../../hosting/apps/protocol/mod.ts";
import type { BackupStatus } from "../../hosting/backups/protocol/mod.ts";
import type { JsonObject } from "../../base/core/mod.ts";
import type { MembersView, MetricSample } from "../../base/wire/mod.ts";
import type { HealthMemory } from "./memory.ts";

/** A report, or why it is missing. It has neither if the cluster does not use that feature. */
export interface Report<Value> {
  /** The report. */
  readonly value?: Value;
  /** Why it is missing. */
  readonly error?: string;
}

/** A member's metrics. */
export interface MemberReport {
  /** The member's id. */
  readonly id: string;
  /** Its name. */
  readonly name: string;
  /** How long its process has run. */
  readonly uptimeMs: number;
  /** Its samples, by metric name. */
  readonly samples: ReadonlyMap<string, readonly MetricSample[]>;
}

/** The state of alerting. */
export interface ChannelsReport {
  /** `error` is set while deliveries fail, and contains no part of the URL. */
  readonly channels: readonly {
    readonly name: string;
    readonly isHeartbeat?: boolean | undefined;
    readonly failingSince?: number | undefined;
    readonly error?: string | undefined;
    /** Set if its URL was stored under a CA key that was later declared stolen. */
    readonly isExposed?: boolean | undefined;
  }[];
  /** The silences, which may have ended. A `null` subject means all. */
  readonly silences: readonly { readonly subject: string | null; readonly until: number }[];
}

/**
 * The reports of the master and all members, as gathered through one "contacted member". Without a
 * quorum, the master's reports have an `error`, and the others are still there.
 */
export interface Snapshot {
  /** In Unix milliseconds, by the contacted member's clock. */
  readonly time: number;
  /** The contacted member's list of members. */
  readonly view: MembersView;
  /** When each member entered its state, by id. */
  readonly stateSince: ReadonlyMap<string, number>;
  /** When the master was elected; 0 if unknown. */
  readonly masterSince: number;
  /** The contacted member's status. */
  readonly status: JsonObject;
  /** The members that have answered. */
  readonly members: readonly MemberReport[];
  /** The error for each live member that did not answer, by name. */
  readonly silent: ReadonlyMap<string, string>;
  /** The master's list of applications. */
  readonly apps: Report<AppList>;
  /** The status of backups. */
  readonly backups: Report<BackupStatus>;
  /** The alert channels. */
  readonly channels: Report<ChannelsReport>;
  /** What the master remembers of earlier snapshots. */
  readonly memory: HealthMemory;
}

/** A member's samples of one metric. */
export function samplesOf(
  member: MemberReport | undefined,
  metric: string,
): readonly MetricSample[] {
  return member?.samples.get(metric) ?? [];
}

/** The value of a metric without labels, or `NaN` if it is absent, which triggers no threshold. */
export function gaugeOf(member: MemberReport | undefined, metric: string): number {
  return Number(samplesOf(member, metric)[0]?.value);
}

/** Whether any application has a live release. */
export function hasLiveApps({ apps }: Pick<Snapshot, "apps">): boolean {
  return apps.value?.apps.some(({ live }) => live !== null) ?? false;
}

/** The free-text warnings in the contacted member's status. */
export function notesOf({ status: { notes } }: Pick<Snapshot, "status">): string[] {
  return Array.isArray(notes) ? notes.map(String) : [];
}

/** When the master first saw a problem, if it is still open. */
export function openSince({ memory }: Snapshot, id: string): number | undefined {
  return memory.open.find((each) => each.id === id)?.since;
}
