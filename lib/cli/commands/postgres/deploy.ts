/**
 * `muster postgres create` and `update`. Both deploy the template, which is the built-in
 * application in `lib/hosting/postgres`, and wait for the database's copies.
 */
import { APP_NAME_RULE, isAppName, POSTGRES_MESSAGE } from "../../../hosting/apps/config/mod.ts";
import type { AppView } from "../../../hosting/apps/protocol/mod.ts";
import { ClusterError } from "../../../base/core/mod.ts";
import { VOLUME_COPIES } from "../../../hosting/workers/mod.ts";
import { integerOf, tagsOf } from "../../arguments/flag_values.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import { AppSession, awaitCopies, deployRelease, type ReleaseSource } from "../apps/mod.ts";
import { askSecrets } from "../../programs/secret_rollout.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import { warnBeforeMove } from "./database.ts";
import { fitToCluster } from "./cluster_fit.ts";
import {
  applicationOf,
  LINK_KEY,
  packScripts,
  PORT_SPAN,
  type TemplateOptions,
} from "../../../hosting/postgres/mod.ts";
import { type Database, databaseIn, findDatabase } from "../../../hosting/procedures/mod.ts";

/** The default port of a cluster's first database. */
const FIRST_PORT = 15_432;
/** The distance between default ports. Each database reserves `PORT_SPAN` consecutive ports. */
const PORT_STEP = 100;

/** `postgres create`. It continues an earlier attempt, and leaves a live database as it is. */
export async function create(args: ParsedArguments, context: CommandContext): Promise<number> {
  const [name] = args.positionals;
  if (!isAppName(name)) throw new UsageError(`Invalid name "${name}": ${APP_NAME_RULE}`);
  const copies = copiesIn(args);
  const port = integerOf(args, "port", 1_024, 65_536 - PORT_SPAN);
  const major = integerOf(args, "major", 15, 99);
  const on = tagsOf(args, "on");
  await using session = await AppSession.open(args, context);
  return await session.report(name, async () => {
    const { apps } = await session.ask({ op: "list" });
    const existing = apps.find((app) => app.name === name && app.live !== null);
    if (existing !== undefined) {
      checkSameOptions(existing, { copies, port, on });
      session.say(`${name} exists already${major === undefined ? "" : ", and keeps its version"}`);
    } else {
      // `muster undeploy` keeps a database's volume, so its copies may still exist.
      const { volumes } = await session.ask({ op: "volumes", app: name });
      const wasUndeployed = volumes[0]?.replication && !apps.some((app) => app.name === name);
      if (wasUndeployed && port === undefined) {
        throw new UsageError(
          `${name} was undeployed, and linked applications expect its port: give --port ` +
            `(${FIRST_PORT} for a cluster's first database), and --on if it had that`,
        );
      }
      const wanted = copies ?? volumes[0]?.replication?.wanted ?? 3;
      const options = { name, copies: wanted, port: port ?? freePort(apps), on, major };
      await deployTemplate(session, args, context, options);
    }
    await awaitReady(session, context, name);
    session.say(`To connect an application, run muster postgres link ${name} APP`);
  });
}

/**
 * `postgres update`: deploys the template that is built into this version of Muster. That restarts
 * the copies, so it also finishes an update of the hosts' packages.
 */
export async function update(args: ParsedArguments, context: CommandContext): Promise<number> {
  const [name = ""] = args.positionals;
  const copies = copiesIn(args);
  const on = tagsOf(args, "on");
  await using session = await AppSession.open(args, context);
  return await session.report(name, async () => {
    const database = await findDatabase(session, name);
    warnBeforeMove(session, database.replication.copies);
    const current = optionsOf(database);
    const changes = { ...copies && { copies }, ...Object.keys(on).length > 0 && { on } };
    const isForced = args.isOn("force") ||
      database.replication.copies.some(({ needsRestart }) => needsRestart);
    await deployTemplate(session, args, context, { ...current, ...changes }, isForced);
    await awaitReady(session, context, name);
  });
}

function copiesIn(args: ParsedArguments): number | undefined {
  const copies = integerOf(args, "copies", 1, VOLUME_COPIES);
  if (copies !== 2) return copies;
  throw new UsageError("Invalid --copies: with two, writes stop if either fails, so use 1 or 3");
}

function optionsOf({ view, replication, port }: Database): TemplateOptions {
  const { name, project, placement } = view;
  return { name, project, copies: replication.wanted, port, on: placement?.[0]?.on ?? {} };
}

function checkSameOptions(
  view: AppView,
  wanted: { copies: number | undefined; port: number | undefined; on: TemplateOptions["on"] },
): void {
  const database = databaseIn(view);
  if (database === undefined) {
    throw new ClusterError("BAD_REQUEST", `Another application is named ${view.name}`);
  }
  const { copies, port, on } = optionsOf(database);
  const isSame = (wanted.copies ?? copies) === copies && (wanted.port ?? port) === port &&
    Object.entries(wanted.on).every(([key, value]) => on[key] === value);
  if (isSame) return;
  const reason = `${view.name} exists with other options: see muster postgres update --help`;
  throw new ClusterError("BAD_REQUEST", reason);
}

/** The port for a new server. */
export function freePort(apps: readonly AppView[]): number {
  const taken = apps.flatMap(({ privatePorts }) => privatePorts.map(({ port }) => port));
  let port = FIRST_PORT;
  while (taken.some((other) => Math.abs(other - port) < PORT_SPAN)) port += PORT_STEP;
  return port;
}

/** Deploys a new server, or a new release of one. */
async function deployTemplate(
  session: AppSession,
  args: ParsedArguments,
  context: CommandContext,
  options: TemplateOptions,
  isForced = false,
): Promise<void> {
  await deployRelease(session, context, await prepareTemplate(session, args, context, options), {
    message: POSTGRES_MESSAGE,
    choices: { approve: [] },
    isForced,
    isDryRun: false,
  });
}

/** Stores the secret that a server needs, and returns its release. */
export async function prepareTemplate(
  session: AppSession,
  args: ParsedArguments,
  context: CommandContext,
  options: TemplateOptions,
): Promise<ReleaseSource> {
  // The passwords of linked applications derive from this key, so an existing key must stay. With
  // `keep`, the request fails with COMPARE_FAILED instead of overwriting it.
  const values = { [LINK_KEY]: crypto.getRandomValues(new Uint8Array(32)).toHex() };
  await askSecrets(args, context, { op: "set", app: options.name, values, keep: true })
    .catch((error) => {
      if (ClusterError.from(error).code !== "COMPARE_FAILED") throw error;
    });
  return {
    application: applicationOf(await fitToCluster(session, options)),
    pack: () => Promise.resolve(packScripts()),
    saveCache: () => Promise.resolve(),
  };
}

/** Waits for a server's copies, and prints their warnings. */
async function awaitReady(
  session: AppSession,
  context: CommandContext,
  name: string,
): Promise<void> {
  const { warnings, copies } = await awaitCopies(session, context, name);
  session.facts["copies"] = JSON.parse(JSON.stringify(copies));
  session.warn(warnings);
}
