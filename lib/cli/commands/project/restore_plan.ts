/**
 * Finds out what `muster volume restore --project` would do, and refuses what cannot finish. A
 * volume comes from a backup. A replicated PostgreSQL *server* instead *replays* its WAL archive.
 */
import { ClusterError } from "../../../base/core/mod.ts";
import { primaryOf } from "../../../hosting/apps/copies/mod.ts";
import { type AppView, awayError } from "../../../hosting/apps/protocol/mod.ts";
import type { RunChoice, RunView, TaskResults } from "../../../hosting/backups/protocol/mod.ts";
import { findDatabase } from "../../../hosting/procedures/mod.ts";
import { checkLoad } from "../../../hosting/procedures/postgres/mod.ts";
import type { Action } from "../../../hosting/projects/protocol/mod.ts";
import { confirm } from "../../arguments/confirm.ts";
import { formatBytes } from "../../terminal/mod.ts";
import { appNamesOf } from "../apps/mod.ts";
import { runTask } from "../backups/mod.ts";
import { askDisks } from "../disk/mod.ts";
import { operateApp } from "./operate.ts";
import { isServer, type ProjectRun } from "./project_run.ts";

type BackupPlan = TaskResults["plan-restore"];

/** Restores a volume or a database. */
export interface RestoreStep {
  readonly app: string;
  readonly action: Action<"restore-volume" | "restore-database">;
}

/** What a restore would do. */
export interface RestorePlan {
  readonly backup: RunView;
  readonly steps: readonly RestoreStep[];
}

interface SpaceNeed {
  /** The member's id. */
  readonly member: string;
  readonly bytes: number;
}

/** What `replay/main.py` prints without a database. */
interface Listed {
  readonly databases: readonly { name: string; owner: string; bytes: number }[];
}

/**
 * The applications that must not run during the restore, clients first. A replicated database must
 * keep running, and the service that it has replaced never runs again, so both are left out.
 */
export function pausedApps({ view, apps }: ProjectRun): string[] {
  const exempt = [...apps.filter(isServer), ...view.apps.filter(({ redirect }) => redirect)];
  const names = new Set([...apps.map(({ name }) => name), ...appNamesOf(view)]);
  return [...names].filter((name) => !exempt.some((app) => app.name === name));
}

/** Plans a restore. It changes nothing, but starts a stopped database. */
export async function planRestore(
  run: ProjectRun,
  choice: RunChoice,
): Promise<RestorePlan> {
  const { session, args, context } = run;
  for (const { name, members } of run.apps) {
    const away = members.filter(({ state }) => state === "away").map(({ name }) => name);
    if (away.length > 0) throw awayError(name, away);
  }
  const servers = run.apps.filter(isServer);
  for (const server of servers) await startServer(run, server);
  const request = {
    apps: pausedApps(run),
    servers: servers.map(({ name }) => name),
    node: args.text("to"),
    ...choice,
  };
  const plan = await runTask(args, context, "plan-restore", request, session.signal);
  session.warn([...plan.warnings, ...outsideWarnings(run)]);
  const steps = plan.volumes.map(({ app, volume: name, member }): RestoreStep => (
    { app, action: { type: "restore-volume", name, member } }
  ));
  const spaceNeeds: SpaceNeed[] = [...plan.volumes];
  for (const replay of plan.replays) {
    const { app } = replay;
    const actions = await planDatabases(run, replay);
    const { replication: { copies } } = await findDatabase(session, app);
    const bytes = actions.reduce((sum, each) => sum + each.bytes, 0);
    steps.push(...actions.map((action) => ({ app, action })));
    spaceNeeds.push(...copies.map(({ member }) => ({ member: member.id, bytes })));
  }
  await checkRoom(run, spaceNeeds);
  return { backup: plan.run, steps };
}

/** Names what the project uses without owning it, such as a server from `muster postgres link`. */
function outsideWarnings({ apps }: ProjectRun): string[] {
  const isOwn = (program: string) => apps.some(({ name }) => program.startsWith(`${name}/`));
  return apps.flatMap(({ name, privatePorts }) =>
    privatePorts.filter(({ program }) => !isOwn(program)).map(({ program }) =>
      `${name} uses ${program}, which is outside the project and is not restored`
    )
  );
}

/** A server replays its own archive, and so must run. */
async function startServer(run: ProjectRun, server: AppView): Promise<void> {
  const { name } = server;
  const { replication: { copies } } = await findDatabase(run.session, name);
  if (primaryOf(copies) !== undefined) return;
  if (!copies.some(({ role }) => role === "stopped")) {
    const reason = `${name} has no primary. If its data is lost, first run muster volume restore`;
    throw new ClusterError("UNAVAILABLE", `${reason} ${name}/data`, { retryable: false });
  }
  if (run.args.isOn("dry-run")) {
    const reason = `${name} is stopped. A dry run needs it, but does not start it`;
    throw new ClusterError("UNAVAILABLE", reason, { retryable: false });
  }
  await confirm(run.args, run.context, `start ${name}, to check its archive`);
  run.session.say(`Starting ${name}, which replays its own archive`);
  await operateApp(run, server, "start");
  run.started.push(name);
}

/** A first replay proves that the archive works, and tells which databases there were. */
async function planDatabases(
  { session, args, context }: ProjectRun,
  replay: BackupPlan["replays"][number],
): Promise<Action<"restore-database">[]> {
  const { app, ...archive } = replay;
  session.say(`Trying the archive of ${app} on a temporary server`);
  const { output } = await runTask(
    args,
    context,
    "replay",
    { ...replay, args: [] },
    session.signal,
  );
  const { databases }: Listed = JSON.parse(output);
  for (const database of databases) await checkLoad(session, { app, ...database, isRestore: true });
  return databases.map(({ name, owner, bytes }) => (
    { type: "restore-database", name, owner, bytes, ...archive }
  ));
}

/** All replaced data stays, so each member needs room for the sum of what it gets. */
async function checkRoom({ session }: ProjectRun, spaceNeeds: readonly SpaceNeed[]): Promise<void> {
  for (const [member, parts] of Map.groupBy(spaceNeeds, ({ member }) => member)) {
    const { done: [answer], failed: [failure] } = await askDisks(
      session.client,
      { op: "usage" },
      member,
    );
    if (answer === undefined) {
      throw new ClusterError(
        "FAILED",
        `Cannot check the disk of ${failure?.name}: ${failure?.error}`,
      );
    }
    const { disks } = answer.reply;
    const disk = disks.find(({ mount }) => mount.endsWith("/volumes")) ?? disks[0];
    const needed = parts.reduce((sum, { bytes }) => sum + bytes, 0);
    if (disk === undefined || needed <= disk.freeBytes) continue;
    const reason = `The restore needs ${formatBytes(needed)} on ${answer.name}, which has ` +
      `${formatBytes(disk.freeBytes)} free: see muster disk`;
    throw new ClusterError("NO_SPACE", reason);
  }
}
