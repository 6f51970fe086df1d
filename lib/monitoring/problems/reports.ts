/** The data that a survey (one poll of the cluster) collects: the input of `findProblems`. */
import type { AppList } from "../../hosting/apps/protocol/mod.ts";
import type { BackupStatus } from "../../hosting/backups/protocol/mod.ts";
import type { JsonObject } from "../../base/core/mod.ts";
import type { MembersView, MetricSample } from "../../base/wire/mod.ts";
import type { ChannelsReport } from "./problem.ts";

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

/** The reports of one survey. The "contacted member" is the one that the survey connected to. */
export interface Reports {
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
}

/** The state that is carried from one survey to the next. */
export interface SurveyHistory {
  /** When each problem of the previous survey began, or was first seen, by id. */
  readonly since: ReadonlyMap<string, number>;
  /** Samples of the members' HTTP counters, `COUNTER_SAMPLE_MS` apart and oldest first. */
  readonly counters: readonly (readonly MemberReport[])[];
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
export function hasLiveApps({ apps }: Pick<Reports, "apps">): boolean {
  return apps.value?.apps.some(({ live }) => live !== null) ?? false;
}
