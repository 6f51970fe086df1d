/**
 * `muster drain` moves an application with a standby by a *handover*, in which the holder (the
 * member that has the volumes) and the standby (which has a second copy) swap roles. This file
 * retries handovers, and reports their progress.
 */
import type { NodeId } from "../../../../base/core/mod.ts";
import { isSupervised, programsOf } from "../../config/mod.ts";
import { type AppRecord, holdersOf, type NamedMember, releaseOf } from "../../records.ts";
import { drainTarget, HOLDER_LEASE_MS, HOLDER_SILENT_MS } from "../../standby/mod.ts";
import type { StandbyDriver } from "./keeper.ts";

/** Lets a new `drain` try the handovers again that have failed on a member. */
export async function retryHandovers(driver: StandbyDriver, member: NodeId): Promise<void> {
  for (const record of [...(await driver.read()).values()]) {
    const { standby } = record;
    if (standby?.holder.id !== member || standby.failure === undefined) continue;
    await driver.write(record, { ...record, standby: { ...standby, failure: undefined } });
  }
}

/**
 * How far a drained member is with handing an application over; `undefined` if the drain need not
 * wait for that application.
 */
export function drainProgress(
  driver: StandbyDriver,
  record: AppRecord,
  member: NodeId,
): readonly ["moving" | "stuck", reason: string] | undefined {
  const { standby } = record;
  if (!standby) return undefined;
  const holders = holdersOf(record, releaseOf(record, record.live)?.application);
  if (holders.length > 1) {
    if (!holders.some(({ id }) => id === member)) return undefined;
    return ["stuck", "its volumes are on different members: join them with muster volume move"];
  }
  const { holder, handover, failure, handedOver, needsAdoption } = standby;
  if (standby.member?.id === member && (handedOver !== undefined || handover)) {
    return handover ? ["moving", "waiting for its move"] : startProgress(driver, record, holder);
  }
  if (holder.id !== member) return undefined;
  if (handover) return ["moving", `handing its volumes over to ${standby.member?.name}`];
  if (failure !== undefined) return ["stuck", `its volumes were not handed over: ${failure}`];
  if (!driver.roster.hasAllReports()) return ["moving", "waiting for the members to report"];
  const observed = driver.standbys.observe(record);
  const { state, problem } = driver.standbys.view(record) ?? {};
  if (needsAdoption || observed.report?.loss || observed.silentMs >= HOLDER_SILENT_MS) {
    if (state === "taking-over") {
      return ["stuck", `${holder.name} has failed: the standby takes over without the last writes`];
    }
    const willFailOver = state === "ready" && problem === undefined;
    if (willFailOver) return ["moving", "waiting for its standby to take over"];
    return ["stuck", problem ?? `${holder.name} does not answer`];
  }
  if (drainTarget(standby, observed) === undefined) {
    return ["stuck", "no other member can take its volumes"];
  }
  const awaited = observed.report?.hasCommands ? "a command or cron run to end" : "its handover";
  return ["moving", `waiting for ${awaited}`];
}

/** A drain has not succeeded until the programs run on the new holder. */
function startProgress(
  { roster, standbys }: StandbyDriver,
  record: AppRecord,
  holder: NamedMember,
): ReturnType<typeof drainProgress> {
  const host = roster.host(holder.id);
  if (!host?.isPresent) return ["stuck", `its volumes are on ${holder.name}, which is down`];
  const { programs = [], isCurrent, problem } =
    host.reports.find(({ app }) => app === record.name) ?? {};
  const live = releaseOf(record, record.live)?.application;
  const reports = (live ? programsOf(live).filter(isSupervised) : [])
    .map(({ plan }) => programs.find(({ name }) => name === plan.name));
  if (reports.every((report) => report?.isReady)) return undefined;
  const hasFailed = reports.some((report) => report?.isFailing) || (!isCurrent && problem);
  const { report, silentMs } = standbys.observe(record);
  const lacksLease = report?.loss || record.standby?.needsAdoption || silentMs >= HOLDER_LEASE_MS;
  if (hasFailed || lacksLease) {
    return ["stuck", `it does not start on ${holder.name}: ${problem ?? "see muster ps"}`];
  }
  return ["moving", `waiting until it is ready on ${holder.name}`];
}
