import {
  type AppReply,
  APPS_SERVICE,
  DEPLOYS_TAG,
  type ReplicationView,
  type RiskView,
} from "../../apps/protocol/mod.ts";
import { type JsonObject, messageOf } from "../../core/mod.ts";
import type { MembersView } from "../../wire/mod.ts";
import type { ClusterAccess } from "../access/with_client.ts";
import { APP_PROBLEMS_MS } from "../limits.ts";
import { formatBytes } from "../terminal/mod.ts";
import { backupStatus, type ShownBackups } from "./backup_status.ts";

/** A problem of an application. Without `app`, the applications could not be checked. */
export interface StatusProblem extends JsonObject {
  readonly app: string | null;
  readonly message: string;
}

/** What `muster status` says about backups and, if a member accepts them, about deploys. */
export interface DeployStatus {
  /** What needs attention in all applications. */
  readonly problems?: StatusProblem[];
  /** The names of the members with `--isolate`; absent if the master does not say. */
  readonly isolating?: string[];
  /** The names of the drained members; absent if there are none. */
  readonly drained?: string[];
  /** What the failure of one member would interrupt; absent if the master does not say. */
  readonly risks?: (RiskView & { readonly app: string })[];
  /** The volumes with `copies` that are in use, as `APP/NAME`; absent if there are none. */
  readonly replicated?: (ReplicationView & { readonly volume: string })[];
  /** Absent if there are neither applications nor backups, or the master is unavailable. */
  readonly backups?: ShownBackups;
}

/** Asks the master about all applications, and about backups. */
export async function deployStatus(
  access: ClusterAccess,
  { master, members }: MembersView,
): Promise<DeployStatus> {
  const { client, timeoutMs } = access;
  const ofBackups = async (hasApps: boolean) => {
    const backups = master === null ? undefined : await backupStatus(access, hasApps);
    return backups === undefined ? {} : { backups };
  };
  if (!members.some(({ tags }) => DEPLOYS_TAG in tags)) return await ofBackups(false);
  const unknown = (why: string) => ({
    problems: [{ app: null, message: `Cannot check applications: ${why}` }],
  });
  if (master === null) return unknown("there is no master");
  try {
    const { apps, isolating: ids = [], drained } = await client.call({
      service: APPS_SERVICE,
      body: { op: "list" },
      timeoutMs: Math.min(timeoutMs, APP_PROBLEMS_MS),
    }) as unknown as AppReply<"list">;
    if (apps.some(({ problems }) => !problems)) return unknown("the master's version is too old");
    const problems = apps.flatMap(({ name, problems = [] }) =>
      problems.map((problem) => ({ app: name, ...problem }))
    );
    const isolating = members.filter(({ id }) => ids.includes(id)).map(({ name }) => name).sort();
    const risks = apps.flatMap(({ name: app, risks = [] }) =>
      risks.map((risk) => ({ app, ...risk }))
    );
    const replicated = apps.flatMap(({ volumes = [] }) => volumes)
      .flatMap(({ app, name, path, replication }) =>
        replication && path !== null ? { volume: `${app}/${name}`, ...replication } : []
      );
    return {
      problems,
      isolating,
      ...drained && { drained: drained.map(({ name }) => name).sort() },
      ...apps.every((app) => app.risks) && { risks },
      ...replicated.length > 0 && { replicated },
      ...await ofBackups(apps.some(({ live }) => live !== null)),
    };
  } catch (error) {
    return unknown(messageOf(error));
  }
}

/** One line, not yet sanitized. */
export function problemText({ app, message }: StatusProblem): string {
  return app === null ? message : `${app}: ${message}`;
}

/** One line for each volume with `copies`, not yet sanitized. */
export function replicationLines(replicated: DeployStatus["replicated"] = []): string[] {
  return replicated.map(({ volume, wanted, copies }) => {
    const primary = copies.find(({ role }) => role === "primary")?.member.name;
    const lags = copies.flatMap(({ lagBytes }) => lagBytes ?? []);
    return `${volume}: ` + [
      primary === undefined ? "no primary" : `primary on ${primary}`,
      `${copies.filter(({ isReady }) => isReady).length} of ${wanted} copies ready`,
      ...lags.length > 0 ? [`lag ${formatBytes(Math.max(...lags))}`] : [],
    ].join(", ");
  });
}
