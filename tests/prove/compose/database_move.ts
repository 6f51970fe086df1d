/**
 * Turns `replicated` on for Miniflux under writes: once on one server that then grows to three, and
 * then with a SIGKILL of the command and the master at each step of the move, and of a restore.
 *
 * @module
 */
import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import type { OperationView } from "../../../lib/hosting/projects/protocol/mod.ts";
import type { Fleet } from "../images/fleet.ts";
import { CommandLineWatch } from "../machines/command_line_watch.ts";
import { Rows } from "../machines/django.ts";
import type { Machine } from "../machines/machine.ts";
import { clusterOf, settledPrimary } from "../machines/observe.ts";
import { sh, until } from "../machines/shell.ts";
import { ADD_API_KEY, FEEDS } from "./miniflux.ts";
import {
  assertNoPasswordShown,
  awaitNoProblem,
  deployCommand,
  installStack,
  PASSWORD,
  workersOn,
} from "./projects.ts";

const SERVER = "pg-feeds-db";
const RESTORE = "muster volume restore --project feeds --yes";
const REPLICATE = deployCommand(FEEDS, "replicated.yaml");
/** This cluster has neither alerts nor backups. */
const ADVICE = ["NO_CHANNEL", "NO_BACKUPS"];
/** For an operation to end on busy hosts. */
const OPERATION_MS = 600_000;
/** Further rows, so that copying and comparing last long enough to be hit. */
const BALLAST_ROWS = 300_000;
const ADD_BALLAST =
  `CREATE TABLE ballast AS SELECT n, md5(n::text) FROM generate_series(1, ${BALLAST_ROWS}) n`;

/** A step, and the shell condition that shows it. The command prints to `output`. */
interface Step {
  readonly name: string;
  readonly condition: string;
}

const MOVE_STEPS: readonly Step[] = [
  { name: "the server's start", condition: "grep 'The deploy of release' output" },
  { name: "the server's setup", condition: "pgrep -f 'service receiv[e]'" },
  { name: "the trial", condition: "pgrep -f 'moving tr[y]'" },
  { name: "the pause", condition: "grep Pausing output" },
  { name: "the copy", condition: "grep 'Moving the database postgres' output" },
  { name: "the comparison", condition: "grep 'Comparing all rows' output" },
  { name: "the clients' start", condition: "grep 'now serves the clients' output" },
];

/** The master's replay is not among them: it finds the result of the command's trial. */
const RESTORE_STEPS: readonly Step[] = [
  { name: "the pause", condition: "grep 'is paused until' output" },
  { name: "the load", condition: "grep 'Loading it into' output" },
  { name: "the exchange", condition: "grep 'Exchanging it' output" },
  { name: "the clients' start", condition: "grep 'Restored postgres' output" },
];

/** Proves that the project always ends up on exactly one database, with every acknowledged row. */
export async function proveDatabaseMove(fleet: Fleet): Promise<void> {
  const { lab, laptop } = fleet;
  let { servers } = lab;
  let rows: Rows;
  await fleet.server("ada");
  await fleet.machine("init ada --install postgresql,patroni,python3-etcd");
  using commandLines = await CommandLineWatch.start(PASSWORD, "password-00000000");

  await startAfresh();
  await moveOnOneServer();
  await grow();
  await tryOldVolume();
  for (const step of MOVE_STEPS) await interruptMove(step);
  // The backup server is no member.
  servers = [...servers];
  await fleet.backUpTo(await lab.server("nas"));
  for (const step of RESTORE_STEPS) await interruptRestore(step);
  assertEquals([...commandLines.matches], []);
  await assertNoPasswordShown(lab);
  lab.passed("no password is in a sampled command line, Muster's output, a log, or a node's file");

  async function startAfresh(): Promise<void> {
    await installStack(fleet, FEEDS);
    await sql(`${ADD_API_KEY}; ${ADD_BALLAST}`);
    rows = new Rows(FEEDS.site);
  }

  async function moveOnOneServer(): Promise<void> {
    const summary = await rows.during(servers, () => laptop.run(REPLICATE));
    const { stdout } = laptop.history.at(-1)!;
    const estimate = /^The site (may pause for about [^:]+)/.exec(stdout)?.[1];
    assert(estimate, "The plan does not begin with an estimate");
    assertMatch(stdout, /Trying the move[^]*Pausing feeds-app/);
    assertNotMatch(stdout, /pg-feeds-db: pg-feeds-db:/);
    assertEquals(await databaseInUse(), "server");
    await awaitNoProblem(laptop, ADVICE);
    lab.passed(`the data moves on one server. The plan: it ${estimate}. Then ${summary}`);
  }

  async function grow(): Promise<void> {
    const summary = await rows.during([...servers], async () => {
      await Promise.all([fleet.server("grace"), fleet.server("alan")]);
      await fleet.machine("add grace alan");
      await settledPrimary(laptop, servers, SERVER);
    });
    lab.passed(`two servers join, and get copies with no further command: ${summary}`);
  }

  async function tryOldVolume(): Promise<void> {
    const summary = await rows.during(servers, async () => {
      await laptop.refused(deployCommand(FEEDS), /its data is in pg-feeds-db/);
      await laptop.refused(`${deployCommand(FEEDS)} --prune --allow-empty db`, /pg-feeds-db/);
      await laptop.refused("muster rollback feeds-db");
      await laptop.attempt("muster rollback --project feeds");
    });
    assertEquals(await databaseInUse(), "server");
    lab.passed(`no removed line or rollback serves the old volume: ${summary}`);
  }

  async function interruptMove(step: Step): Promise<void> {
    await laptop.run("muster undeploy --project feeds --purge --yes");
    await startAfresh();
    const summary = await rows.during(servers, () => runAndKill(REPLICATE, step));
    assertEquals(await databaseInUse(), "server");
    assertMatch(await laptop.run(`${REPLICATE} 2>&1`), /app, db unchanged|db, app unchanged/);
    await settledPrimary(laptop, servers, SERVER);
    await awaitNoProblem(laptop, ADVICE);
    lab.passed(`the move ends by itself after a kill at ${step.name}: ${summary}`);
  }

  async function interruptRestore(step: Step): Promise<void> {
    await laptop.backUp();
    await sql("DELETE FROM ballast WHERE n > 10");
    await runAndKill(RESTORE, step);
    assertEquals(await databaseInUse(), "server");
    const summary = await rows.during(servers, () => awaitNoProblem(laptop, ADVICE));
    lab.passed(`the restore ends by itself after a kill at ${step.name}: ${summary}`);
  }

  /** Kills the command and then the master, and waits until the operation has done all its steps. */
  async function runAndKill(command: string, { condition }: Step): Promise<void> {
    const master = await findMaster();
    await laptop.run("cd /srv/feeds; rm -f ended; : > output");
    const running = laptop.attempt(`cd /srv/feeds; ${command} > output 2>&1 & echo $! > pid
      wait $!; touch ended; cat output`);
    await sh(`cd ${laptop.machine.root}/srv/feeds
      until ${condition} > /dev/null; do
        [ ! -e ended ] || { cat output; exit 1; }; sleep 0.05
      done`);
    await laptop.run("kill -KILL $(cat /srv/feeds/pid)");
    await master.run("systemctl kill --signal KILL --kill-whom main muster");
    await running;
    const follow = `muster call muster.projects '{"op":"follow","project":"feeds"}'`;
    const { steps } = await until(async () => {
      const operation: OperationView = JSON.parse(await laptop.run(follow));
      assert(operation.endedAt !== null, JSON.stringify(operation));
      return operation;
    }, OPERATION_MS);
    assertEquals(steps.filter(({ state }) => state !== "done"), []);
  }

  /** Only the container's user is a superuser. The container runs if and only if it is in use. */
  function databaseInUse(): Promise<"container" | "server"> {
    return until(async () => {
      const facts = await sql("SELECT count(*), current_setting($$is_superuser$$) FROM ballast");
      const [count, isSuperuser] = facts.split("|");
      assertEquals(Number(count), BALLAST_ROWS);
      const containers = await workersOn(servers, "databases");
      assertEquals(containers.length, isSuperuser === "on" ? 1 : 0);
      return isSuperuser === "on" ? "container" : "server";
    });
  }

  async function findMaster(): Promise<Machine> {
    const { members } = await clusterOf(laptop, servers);
    const master = members.find(({ role }) => role === "master");
    return servers.find(({ name }) => name === master?.name) as Machine;
  }

  function sql(statement: string): Promise<string> {
    return laptop.run(`muster exec feeds-app -- sql '${statement.replaceAll("'", "'\\''")}'`);
  }
}
