import { primaryOf } from "../../../hosting/apps/copies/mod.ts";
import {
  type AppView,
  expectedCopies,
  standbyStateText,
} from "../../../hosting/apps/protocol/mod.ts";
import { namesText, type ProblemList, type Reports } from "../../../monitoring/problems/mod.ts";
import { databaseIn } from "../../programs/database_servers.ts";
import { formatBytes } from "../../terminal/mod.ts";
import { type Listing, NOTHING, OK, type Row, type State, stateWith } from "./listing.ts";

/** The applications, other than the servers of `muster postgres`. */
export function appListing(reports: Reports, found: ProblemList): Listing {
  const { apps } = reports;
  const rows = (apps.value?.apps ?? []).filter((app) => !databaseIn(app)).map((app): Row => ({
    name: app.name,
    state: stateOf(app, found),
    cells: [runningText(app), String(app.live ?? NOTHING)],
    notes: [...riskNotes(app, reports), ...standbyNotes(app)],
  }));
  const headings = ["RUNNING", "RELEASE"];
  return { noun: "application", headings, rows, command: "muster releases" };
}

/** The servers of `muster postgres`. */
export function databaseListing(reports: Reports, found: ProblemList): Listing {
  const databases = (reports.apps.value?.apps ?? []).flatMap((app) => databaseIn(app) ?? []);
  const rows = databases.map(({ view, replication }): Row => {
    const { copies } = replication;
    const lags = copies.flatMap(({ lagBytes }) => lagBytes ?? []);
    return {
      name: view.name,
      state: stateOf(view, found),
      cells: [
        primaryOf(copies)?.member.name ?? NOTHING,
        `${copies.filter(({ isReady }) => isReady).length} of ${expectedCopies(replication)}`,
        lags.length > 0 ? formatBytes(Math.max(...lags)) : NOTHING,
      ],
      notes: riskNotes(view, reports),
    };
  });
  const headings = ["PRIMARY", "COPIES", "LAG"];
  return { noun: "database", headings, rows, command: "muster postgres status" };
}

/**
 * The hosts whose failure would stop all or part of an application until they return. A cluster's
 * first host is left out, since `oneHostLines` says that once for all applications.
 */
export function essentialHosts({ risks, awaitsHosts }: AppView, { view }: Reports): string[] {
  if (awaitsHosts) return [];
  // During a failover, the risks still name the host that has failed.
  const down = view.members.filter(({ state }) => state === "dead" || state === "left")
    .map(({ id }) => id);
  return risks.filter(({ effect, member }) => effect === "stops" && !down.includes(member.id))
    .map(({ member }) => member.name).sort();
}

function stateOf(app: AppView, { problems, missing }: ProblemList): State {
  const own = problems.filter(({ subject }) => subject.app === app.name);
  const activity = activityOf(app);
  const fault = stateWith(activity === undefined ? own : own.filter(({ planned }) => !planned));
  if (fault !== undefined) return fault;
  if (activity !== undefined) return { text: activity, tone: "doubtful" };
  if (app.live === null) return { text: "undeployed", tone: "gone" };
  return missing.includes("apps") ? { text: "unchecked", tone: "doubtful" } : OK;
}

/** What an operator is doing, or has done, to an application. `held` is paused after a restore. */
function activityOf(
  { isHeld, isPaused, rollout, maintenance, placement }: AppView,
): string | undefined {
  if (isHeld) return "held";
  if (isPaused) return "paused";
  if (rollout?.endedAt === null) return "in a rollout";
  if (maintenance) return "in maintenance";
  const lasting = placement.filter(({ mode }) => mode !== "cron");
  const stopped = lasting.filter(({ wanted }) => wanted === 0);
  if (stopped.length === 0) return undefined;
  return stopped.length === lasting.length ? "stopped" : "partly stopped";
}

/** The replicas of all programs together, like `5 of 6`. */
function runningText({ placement }: AppView): string {
  const wanted = placement.reduce((sum, program) => sum + program.wanted, 0);
  const missing = placement.reduce((sum, program) => sum + program.missing, 0);
  const unknown = placement.reduce((sum, program) => sum + (program.unknown ?? 0), 0);
  if (wanted === 0) return NOTHING;
  return `${wanted - missing} of ${wanted}${unknown > 0 ? `, ${unknown} unknown` : ""}`;
}

function riskNotes(app: AppView, reports: Reports): string[] {
  if (app.live !== null && app.risks === undefined) return ["host loss not checked"];
  const hosts = essentialHosts(app, reports);
  if (hosts.length === 0) return [];
  return [`stops if ${hosts.length > 1 ? "one of " : ""}${namesText(hosts)} fails`];
}

function standbyNotes({ volumes = [] }: AppView): string[] {
  const standby = volumes.find((volume) => volume.standby)?.standby;
  if (standby === undefined || standby.awaitsHosts) return [];
  const state = standbyStateText(standby);
  return [`standby ${state}${standby.member ? ` on ${standby.member.name}` : ""}`];
}
