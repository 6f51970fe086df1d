/**
 * `muster rollback --project` undoes the project's last deploy. A rollback does not count as a
 * deploy, so a repeated command finds the same one, and never goes back further.
 */
import { ClusterError, isoTime } from "../../../base/core/mod.ts";
import type { AppView, ProjectApp, ProjectChange } from "../../../hosting/apps/protocol/mod.ts";
import { PASSWORD_SECRET, type Step } from "../../../hosting/projects/protocol/mod.ts";
import { SECRET_REQUEST_MS, SECRETS_SERVICE } from "../../../hosting/secrets/mod.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { CommandContext } from "../../context.ts";
import {
  checkRunnable,
  isServer,
  type ProjectCommand,
  type ProjectRun,
  runOnProject,
  whenIdle,
} from "./project_run.ts";

/** An application that a deploy has changed, or tried to. */
type ChangedApp = ProjectApp & { readonly change: ProjectChange };

/** The release that an application returns to. */
interface Return {
  readonly app: string;
  readonly release: number;
}

/** The passwords that a database's image reads only on an empty volume. */
const IMAGE_PASSWORD = /^(POSTGRES|MYSQL|MARIADB|MONGO_INITDB)_(ROOT_)?PASSWORD$/;

/** Returns the exit code. */
export function rollBackProject(
  args: ParsedArguments,
  context: CommandContext,
  project: string,
): Promise<number> {
  return runOnProject({ args, context, project }, "rollback", async (command) => {
    const { operation } = command;
    if (args.isOn("cancel")) return await operation.cancelRollouts();
    const latest = await operation.latest();
    const isRunning = latest?.kind === "rollback" && latest.endedAt === null;
    if (isRunning && !args.isOn("dry-run")) await operation.attach(latest);
    else {
      const reason = await start(command);
      if (reason !== undefined) return reason;
    }
    operation.checkSucceeded();
    return `${operation.progress.done.join(", ")} rolled back`;
  });
}

/** Starts and follows the rollback, or returns why there is none. */
async function start(command: ProjectCommand): Promise<string | undefined> {
  const run = await whenIdle(command);
  checkRunnable(run);
  const changed = lastDeployOf(run);
  const startedAt = Math.min(...changed.map(({ change }) => change.at));
  run.session.say(`The last deploy of ${run.project} began at ${isoTime(startedAt)}`);
  const returns = await planReturns(run, changed);
  if (returns.length === 0) {
    return "nothing of that deploy is left to undo; muster rollback APP goes further back";
  }
  if (run.args.isOn("dry-run")) return "dry run, nothing has changed";
  const steps = returns.map(({ app, release }, at): Step => (
    { app, after: at === 0 ? [] : [at - 1], action: { type: "rollback", release } }
  ));
  await run.operation.start({ kind: "rollback", steps });
  return undefined;
}

/** The applications of the last deploy that did more than run a job again. */
function lastDeployOf({ project, view, apps }: ProjectRun): ChangedApp[] {
  const isRerunJob = ({ name, live, change }: ChangedApp) =>
    live?.release === change.to && apps.some((app) => app.name === name && isJob(app));
  const former = Object.entries(view.formerChanges ?? {})
    .map(([name, change]) => ({ name, isDeployed: false, volumes: [], change }));
  const changed = [...view.apps, ...former]
    .filter((app): app is ChangedApp => app.change !== undefined)
    .filter((app) => !isRerunJob(app));
  const last = Math.max(...changed.map(({ change }) => change.deploy));
  if (changed.length > 0) return changed.filter(({ change }) => change.deploy === last);
  throw new ClusterError(
    "BAD_REQUEST",
    `No deploy of a Compose file is on record for ${project}: use muster rollback APP`,
  );
}

/** Whether all its programs run once in a deploy, and so not in a rollback. */
function isJob({ once, placement }: AppView): boolean {
  return once !== undefined && placement.length === 0;
}

/** Checks and prints the release that each application goes back to, in the order of a deploy. */
async function planReturns(
  run: ProjectRun,
  changed: readonly ChangedApp[],
): Promise<Return[]> {
  const { session, apps } = run;
  // A service that has moved to a replicated database is undeployed too, and must stay so.
  const pruned = changed.find(({ isDeployed, redirect, change }) =>
    !isDeployed && !redirect && change.from !== null
  );
  if (pruned !== undefined) throw refusal(`${pruned.name} has been undeployed`);
  const returns: Return[] = [];
  for (const deployed of apps.toReversed()) {
    const { name: app, live } = deployed;
    const { from: release, to } = changed.find(({ name }) => name === app)?.change ?? {};
    if (release === undefined || live === release) continue;
    if (isServer(deployed)) {
      session.warn([`That deploy has changed the database server ${app}, which stays as it is`]);
      continue;
    }
    if (live !== to) throw refusal(`${app} has changed since, to release ${live}`);
    if (release === null) {
      session.warn([`That deploy has added ${app}, which stays until muster undeploy ${app}`]);
      continue;
    }
    const { secrets } = await session.ask({ op: "plan-undo", app, release });
    if (secrets.length > 0) await checkPasswords(run, deployed, release);
    const password = secrets.find((name) => IMAGE_PASSWORD.test(name));
    if (password !== undefined && deployed.volumes !== undefined) {
      session.warn([`If the database in ${app} has got the new ${password}, change it back there`]);
    }
    const values = secrets.length > 0 ? `, with the earlier ${secrets.join(", ")}` : "";
    session.say(`${app} returns from release ${live} to ${release}${values}`);
    returns.push({ app, release });
  }
  return returns;
}

/**
 * Refuses to return to secrets from before a server's current password, which a rollback does not
 * change. A new password gives the server no release, so only the age of a secret shows it.
 */
async function checkPasswords(
  { session, view }: ProjectRun,
  { name: app, releases }: AppView,
  release: number,
): Promise<void> {
  const { deployedAt = 0 } = releases.find(({ number }) => number === release) ?? {};
  for (const { name, redirect } of view.apps) {
    if (redirect === undefined) continue;
    const { secrets } = await SECRETS_SERVICE.call(
      { op: "list", app: name },
      (service, body) => session.client.askMaster(service, body, { timeoutMs: SECRET_REQUEST_MS }),
    );
    const setAt = secrets.find(({ name }) => name === PASSWORD_SECRET)?.setAt;
    if (setAt === undefined) {
      session.warn([
        `${redirect.server} keeps its current password. If that deploy has changed it, ${app} ` +
        "cannot log in: deploy with the earlier password",
      ]);
    } else if (setAt > Math.max(deployedAt, redirect.since)) {
      throw refusal(
        `${redirect.server} has got a new password since release ${release} of ${app}, whose ` +
          "secrets may no longer log in",
      );
    }
  }
}

function refusal(reason: string): ClusterError {
  const advice =
    "Deploy the earlier Compose file, or use muster rollback APP, which keeps the current secrets";
  return new ClusterError("BAD_REQUEST", `Cannot undo the last deploy: ${reason}. ${advice}`);
}
