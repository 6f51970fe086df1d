/**
 * The field `standby`, which keeps a second copy of an application's volumes on another member. The
 * *holder*, the member that has the volumes, sends their changes in *rounds*. It may run the
 * programs only while it has a lease from the master.
 */
import { isJsonObject } from "../../../base/core/mod.ts";
import { BOOLEAN, type FieldTable, milliseconds } from "../../workers/configuration/mod.ts";
import type { ProgramPlan } from "../../workers/mod.ts";

/** The long form of `standby`. */
export interface StandbyOptions {
  /** Whether a response to an unsafe method waits until the standby has the changes before it. */
  readonly wait: boolean;
  /** Milliseconds for which the volumes' member is gone before the standby takes over. */
  readonly afterMs: number;
  /** Milliseconds of writes that an automatic failover may lose. */
  readonly maxLossMs: number;
  /** Milliseconds for which a round may pause the programs. */
  readonly pauseMs: number;
}

/** The fields of an application that decide on its standby. */
export interface StandbyFields {
  /** The volumes, by name. */
  readonly volumes?: Readonly<
    Record<
      string,
      {
        readonly perMember?: boolean;
        readonly source?: string;
        readonly copies?: number;
        readonly path: string;
      }
    >
  >;
  /** As it was written. */
  readonly standby?: boolean | Partial<StandbyOptions>;
}

/** A release without `wait` is asynchronous: a deploy writes that default into the release. */
const DEFAULTS: StandbyOptions = {
  wait: false,
  afterMs: 30_000,
  maxLossMs: 300_000,
  pauseMs: 1_000,
};
const DAY_MS = 86_400_000;

/** The fields of the long form. */
export const STANDBY_FIELDS: FieldTable<Partial<StandbyOptions>> = {
  wait: {
    ...BOOLEAN,
    description: "Holds each response to a POST, PUT, PATCH or DELETE until the standby has the " +
      "files. The default is `true` for an application with a web program.",
  },
  afterMs: {
    // The minimum outlasts the holder's lease (15 s), so that a mere election causes no failover.
    ...milliseconds(20_000, DAY_MS),
    description: "How long the member with the volumes is gone before the standby takes over.",
    default: DEFAULTS.afterMs,
  },
  maxLossMs: {
    // A lower minimum would not cover the time between two rounds plus the holder's lease.
    ...milliseconds(30_000, DAY_MS),
    description: "A standby that is further behind than this takes over only by a command. " +
      "With `wait` it has no default: a standby that is not in sync then always needs the command.",
    default: DEFAULTS.maxLossMs,
  },
  pauseMs: {
    // Stopping the processes alone can take 40 ms.
    ...milliseconds(100, 10_000),
    description: "The longest time for which the programs are paused to copy changing files.",
    default: DEFAULTS.pauseMs,
  },
};

/** An application's standby options with their defaults; `undefined` if it has no standby. */
export function standbyOptionsOf(application: StandbyFields = {}): StandbyOptions | undefined {
  const { standby = false } = application;
  if (standby === false) return undefined;
  return standby === true ? DEFAULTS : { ...DEFAULTS, ...standby };
}

/** Whether an automatic failover may lose `maxLossMs` of writes that were acknowledged. */
export function allowsLoss({ standby }: StandbyFields = {}): boolean {
  return typeof standby !== "object" || !standby.wait || standby.maxLossMs !== undefined;
}

/** The `standby` of a new release, if that differs from the one in its file. */
export function waitingStandbyOf(
  { standby }: StandbyFields,
  plans: readonly ProgramPlan[],
): Partial<StandbyOptions> | undefined {
  if (!standby || !plans.some(canHoldResponses)) return undefined;
  return { wait: true, ...standby !== true && standby };
}

function canHoldResponses(plan: ProgramPlan): boolean {
  return plan.http !== undefined && !plan.static;
}

/** The names of the volumes that are kept on one member. A standby copies exactly these. */
export function defaultVolumesOf({ volumes = {} }: StandbyFields = {}): string[] {
  return Object.entries(volumes)
    .filter(([, { perMember, source, copies }]) => !perMember && !source && !copies)
    .map(([name]) => name).sort();
}

/** Rejects a `standby` inside a volume or program, in a file that is not validated yet. */
export function checkStandbyPlace(file: unknown): void {
  for (const section of ["volumes", "programs"]) {
    const entries = isJsonObject(file) ? file[section] : undefined;
    for (const [name, entry] of Object.entries(isJsonObject(entries) ? entries : {})) {
      if (!isJsonObject(entry) || entry["standby"] === undefined) continue;
      throw new TypeError(
        `${section}.${name}.standby belongs at the top level, beside "name": an application's ` +
          "volumes and programs fail over together",
      );
    }
  }
}

/** Refuses a standby that would have nothing to copy, or no responses to hold. */
export function checkStandby(application: StandbyFields, plans: readonly ProgramPlan[]): void {
  if (standbyOptionsOf(application)?.wait && !plans.some(canHoldResponses)) {
    throw new TypeError(
      'standby.wait holds HTTP responses, so it needs a program with "http": remove "wait" for ' +
        "an asynchronous standby",
    );
  }
  if (!application.standby || defaultVolumesOf(application).length > 0) return;
  // `copies` only chooses the message: such a volume is not among `defaultVolumesOf`.
  const hasCopies = Object.values(application.volumes ?? {}).some(({ copies }) => copies);
  throw new TypeError(
    hasCopies
      ? '"standby" cannot be combined with "copies", whose program replicates its files itself'
      : '"standby" copies volumes, so it needs one in "volumes" without "perMember" or "source"',
  );
}
