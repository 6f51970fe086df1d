/**
 * Surveys a cluster: fetches the reports of the master and all members, in which `findProblems`
 * looks for problems. It uses the caller's rights, and gives up on a report after a few seconds.
 */
import { type AppList, APPS_SERVICE, DEPLOYS_TAG } from "../../hosting/apps/protocol/mod.ts";
import { BACKUPS_SERVICE, type BackupStatus } from "../../hosting/backups/protocol/mod.ts";
import { askEach, type SurveyAccess, timeOfView } from "../../messaging/client/surveys/mod.ts";
import { type Clock, ClusterError, isJsonObject, messageOf } from "../../base/core/mod.ts";
import { type MembersView, readMemberMetrics, readMembersView } from "../../base/wire/mod.ts";
import { findProblems } from "./find_problems.ts";
import {
  COUNTER_SAMPLE_MS,
  COUNTER_SAMPLES,
  MASTER_REPORT_MS,
  MEMBER_REPORTS_MS,
  SURVEY_MEMORY_MS,
} from "./limits.ts";
import type { ChannelsReport, ProblemList } from "./problem.ts";
import { hasLiveApps, type MemberReport, type Report, type Reports, samplesOf } from "./reports.ts";

/** The cumulative metrics that are kept between surveys, to see how much they have grown. */
const COUNTERS = ["muster_http_requests_total", "muster_http_proxy_restarts_total"];

/** Surveys a cluster repeatedly, and keeps problems' start times and counters between surveys. */
export class ProblemSurvey {
  readonly #clock: Clock;
  /** The problems that are not known to be over, by id. */
  readonly #open = new Map<string, { since: number; sources: ProblemList["missing"] }>();
  #counters: MemberReport[][] = [];
  #sampledAt = -Infinity;
  /**
   * Whether any survey has found a live application. If so, applications are still checked when the
   * member list no longer has a member with `--deploys`.
   */
  #hasSeenApps = false;

  /** Sends no requests until `look` is called. */
  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs one survey. Throws a `ClusterError` only if the contacted member is silent or refuses. */
  async look(access: SurveyAccess): Promise<ProblemList> {
    const reports = await gatherReports(
      access,
      this.#clock,
      await ownReports(access),
      this.#hasSeenApps,
    );
    this.#hasSeenApps ||= hasLiveApps(reports);
    const sinceSampleMs = this.#clock.now() - this.#sampledAt;
    if (sinceSampleMs > COUNTER_SAMPLE_MS + SURVEY_MEMORY_MS) {
      this.#open.clear();
      this.#counters = [];
    }
    const since = new Map(this.#open.entries().map(([id, open]) => [id, open.since]));
    const list = findProblems(reports, { since, counters: this.#counters });
    this.#remember(list);
    if (sinceSampleMs >= COUNTER_SAMPLE_MS) {
      this.#counters = [...this.#counters, reports.members.map(countersOf)].slice(-COUNTER_SAMPLES);
      this.#sampledAt = this.#clock.now();
    }
    return list;
  }

  #remember({ time, problems, missing }: ProblemList): void {
    // A problem keeps its start time while a report that would show it is missing.
    for (const [id, { sources }] of this.#open) {
      if (!sources.some((source) => missing.includes(source))) this.#open.delete(id);
    }
    for (const { id, since, sources } of problems) {
      this.#open.set(id, { since: since ?? time, sources });
    }
  }
}

/** The reports that the contacted member gives without asking other members. */
export type OwnReports = Pick<Reports, "view" | "status">;

/**
 * Fetches the contacted member's own reports. Throws a `ClusterError` if it is silent or refuses.
 */
export async function ownReports(access: SurveyAccess): Promise<OwnReports> {
  const view = readMembersView(await access.ask({ type: "members" }));
  return { view, status: await access.ask({ type: "status" }) };
}

/** Adds the reports of the master and all members, which are fetched concurrently. */
export async function gatherReports(
  access: SurveyAccess,
  clock: Clock,
  { view, status }: OwnReports,
  expectsApps = false,
): Promise<Reports> {
  const hasDeploys = expectsApps || view.members.some(({ tags }) => DEPLOYS_TAG in tags);
  const isSecured = isJsonObject(status["security"]);
  const ask = <Value>(isUsed: boolean, service: string, op: string): Promise<Report<Value>> =>
    isUsed ? askMaster(access, view, service, op) : Promise.resolve({});
  const [members, apps, backups, channels] = await Promise.all([
    askMembers(access, view, clock),
    ask<AppList>(hasDeploys, APPS_SERVICE, "list"),
    ask<BackupStatus>(isSecured, BACKUPS_SERVICE.name, "status"),
    ask<ChannelsReport>(isSecured, "muster.alerts-report", "report"),
  ]);
  return {
    time: timeOfView(view, clock.wallTime()),
    view,
    stateSince: new Map(view.members.map(({ id, since }) => [id, Date.parse(since)])),
    masterSince: Date.parse(view.masterSince ?? "") || 0,
    status,
    ...members,
    apps,
    backups,
    channels,
  };
}

async function askMaster<Value>(
  access: SurveyAccess,
  { master }: MembersView,
  service: string,
  op: string,
): Promise<Report<Value>> {
  if (master === null) return { error: "there is no master" };
  try {
    const timeoutMs = Math.min(access.timeoutMs, MASTER_REPORT_MS);
    return { value: await access.client.call({ service, body: { op }, timeoutMs }) as Value };
  } catch (error) {
    return { error: messageOf(error) };
  }
}

async function askMembers(
  access: SurveyAccess,
  view: MembersView,
  clock: Clock,
): Promise<Pick<Reports, "members" | "silent">> {
  const giveUpAt = clock.now() + MEMBER_REPORTS_MS;
  // Suspected members are asked last, so that their timeouts do not use up the shared deadline.
  const living = ["alive", "suspect"]
    .flatMap((wanted) => view.members.filter(({ state }) => state === wanted));
  const { answers, silent } = await askEach(access, living, async ({ id, name }, limitMs) => {
    const timeoutMs = Math.min(limitMs, Math.floor(giveUpAt - clock.now()));
    if (timeoutMs < 1) throw new ClusterError("TIMEOUT", "it was not asked in time");
    const call = { service: "muster.metrics", node: id, body: { usage: "host" }, timeoutMs };
    const { uptimeMs, samples } = readMemberMetrics(await access.client.call(call));
    return { id, name, uptimeMs, samples: Map.groupBy(samples, (sample) => sample.name) };
  });
  return {
    members: answers.map(({ answer }) => answer),
    silent: new Map(silent.map(({ member, error }) => [member.name, error.message])),
  };
}

function countersOf(member: MemberReport): MemberReport {
  return { ...member, samples: new Map(COUNTERS.map((name) => [name, samplesOf(member, name)])) };
}
