/**
 * `xatmi_bank.ts --postgresql`: XATMI servers transfer money between two PostgreSQL servers through
 * the XA switch (the two-phase commit driver), while nodes, programs and databases fail. The
 * `front` programs begin each transfer and book the debit, and the `back` programs book the credit.
 */
import { randomInt } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { assertEquals } from "@std/assert";
import { DatabaseServer } from "../../support/database_server.ts";
import { until } from "../../support/polling.ts";
import { LEDGER_SCHEMA, untilFinished, untilRuns } from "../../support/xatmi/clerks.ts";
import { DATABASE_HOSTS, MEMBER_HOSTS, type NetworkLab } from "../support/network_lab.ts";
import { SecuredVoters, VOTER_NAMES } from "../support/secured_voters.ts";
import { audit, createQueues, programOf, SWITCH_BUILDS, Transfers } from "./transfers.ts";

/** The role of each member's programs. */
const ROLES = ["front", "back", "back"] as const;
/** The longest freeze or partition, in milliseconds. It exceeds every timeout of the XA switch. */
const OUTAGE_MS = 18_000;
/** A transaction that inserts into `slow` takes 2 s to prepare, because of the deferred trigger. */
const SCHEMA = `${LEDGER_SCHEMA}; create table slow (); create table orphan (state text);
  create function nap() returns trigger language plpgsql
    as 'begin perform pg_sleep(2); return null; end';
  create constraint trigger nap after insert on slow initially deferred
    for each row execute function nap()`;

type Databases = Readonly<Record<"front" | "back", DatabaseServer>>;
type Faults = Record<string, () => Promise<unknown>>;

/**
 * Inflicts each fault at least once, and finally loses a host for good. With a `lab` the faults are
 * network partitions; without one they are kills and freezes.
 */
export async function proveOnPostgresql(
  cwd: string,
  seconds: number,
  lab?: NetworkLab,
): Promise<void> {
  await using front = await DatabaseServer.start("postgres");
  // The XA switch tells servers apart by `system_identifier`, which test servers share by default.
  await using back = await DatabaseServer.start("postgres", {}, { hasOwnIdentifier: true });
  const databases = { front, back };
  const directory = Deno.makeTempDirSync({ dir: cwd });
  for (const [role, db] of Object.entries(databases)) {
    await db.query(SCHEMA);
    const XATMI_OPENINFO = lab ? await db.expose(DATABASE_HOSTS.postgres) : db.url;
    const programs = Object.fromEntries(
      SWITCH_BUILDS.map((build) => `${build}-${role}`).map((name) => {
        const concurrency = name === "pq-back" ? 2 : 1;
        return [name, { ...programOf(cwd, name, { XATMI_OPENINFO }), concurrency }];
      }),
    );
    Deno.writeTextFileSync(`${directory}/${role}`, JSON.stringify({ programs }));
  }
  await using voters = new SecuredVoters(directory, [], lab);
  voters.flagsOf = (index) => ["--services", `${directory}/${ROLES[index]}`];
  await voters.startAll();
  const { admin } = voters;
  await createQueues(admin);
  const faults = Object.entries(lab ? cuts(voters, databases, lab) : crashes(voters, databases));
  const load = new Transfers(admin, SWITCH_BUILDS);
  try {
    await load.untilEachFormEnds();
    const endAt = performance.now() + seconds * 1_000;
    for (let round = 0; round < faults.length || performance.now() < endAt; round++) {
      const [name, inflict] = faults[round % faults.length]!;
      await inflict();
      await voters.master();
      await load.untilEachFormEnds();
      console.log(`Fault ${round + 1} (${name}): ${load}`);
    }
  } finally {
    await load.stop();
  }
  await untilFinished(admin);
  await loseHost(voters, databases, lab);
  await untilFinished(admin);
  const entries: string[] = [];
  for (const db of [front, back]) {
    await until(async () => (await db.prepared()).length === 0);
    for (const { entry } of await db.query("table ledger")) entries.push(String(entry));
  }
  await audit(admin, load, entries);
  console.log(`Passed: ${load}`);
}

function outage(heal: () => void): Promise<void> {
  return delay(randomInt(1_000, OUTAGE_MS)).finally(heal);
}

/** Sends a signal to the processes, and ignores any that have exited. */
function signal(name: string, pids: readonly unknown[]): void {
  new Deno.Command("kill", { args: [`-${name}`, ...pids.map(String)] }).outputSync();
}

function freeze(pids: readonly unknown[]): Promise<void> {
  signal("STOP", pids);
  return outage(() => signal("CONT", pids));
}

function crashes(voters: SecuredVoters, databases: Databases): Faults {
  const restart = (index: number) => voters.kill(index).then(() => voters.start(index));
  const faults: Faults = {
    "the master is killed": async () => restart(await voters.master()),
    "the master is frozen": async () => {
      const master = VOTER_NAMES[await voters.master()];
      await freeze([voters.nodes.find(({ name }) => name === master)!.pid]);
    },
    "a member is killed": () => restart(randomInt(3)),
  };
  for (const [role, db] of Object.entries(databases)) {
    const servers = async () => {
      const pids = await Promise.all(
        SWITCH_BUILDS.map((build) => untilRuns(voters.admin, `${build}-${role}`, "pid")),
      );
      // A server reports its PID between two transfers. Wait, so that the fault hits during one.
      return delay(randomInt(100), pids);
    };
    faults[`${role} servers are killed`] = async () => signal("KILL", await servers());
    faults[`${role} servers are frozen`] = async () => freeze(await servers());
    faults[`the ${role} database is killed`] = () => db.restart();
    faults[`the ${role} database is frozen`] = async () => {
      const postmaster = parseInt(Deno.readTextFileSync(`${db.directory}/postmaster.pid`));
      const others = await db.query(
        "select pid from pg_stat_activity where pid <> pg_backend_pid()",
      );
      await freeze([postmaster, ...others.map(({ pid }) => pid)]);
    };
  }
  return faults;
}

function cuts(voters: SecuredVoters, { back }: Databases, lab: NetworkLab): Faults {
  const { postgres } = DATABASE_HOSTS;
  return {
    "the master is cut off": async () => outage(lab.cut(MEMBER_HOSTS[await voters.master()]!)),
    "the initiators are cut off": () => outage(lab.cut(MEMBER_HOSTS[0])),
    "a participant is cut off": () => outage(lab.cut(MEMBER_HOSTS[1])),
    "a participant loses its database": () => outage(lab.cut(MEMBER_HOSTS[2], [postgres])),
    "one database is cut off": () => outage(lab.block(postgres, back.port)),
    "both databases are cut off": () => outage(lab.cut(postgres)),
  };
}

/**
 * Kills a member for good while its programs take part in three distributed transactions. Their
 * branch (their own database transaction) is prepared in the first, preparing in the second, and
 * still open in the third. Only the first may commit, and all three must release their locks.
 */
async function loseHost(
  voters: SecuredVoters,
  { back }: Databases,
  lab: NetworkLab | undefined,
): Promise<void> {
  const lost = await voters.master() === 2 ? 1 : 2;
  const client = await voters.connect([voters.addresses[0]!]);
  const onLostMember = { node: voters.nodes.find(({ name }) => name === VOTER_NAMES[lost])!.id };
  const slow = "sql(insert into slow default values)";
  const insert = (state: string) => `sql(insert into orphan values ('${state}'))`;
  // Wait until that member's servers answer. `level` is a request without side effects.
  for (const build of SWITCH_BUILDS) {
    await until(() =>
      client.call(`${build}-back`, "level", onLostMember).then(() => true, () => false)
    );
  }
  const gone = Promise.withResolvers<void>();
  const outcomes = Promise.allSettled([
    client.transact(async (tx) => {
      await tx.call("ecpg-back", insert("voted"), onLostMember);
      await tx.call("pq-front", slow);
    }),
    client.transact((tx) => tx.call("pq-back", `${insert("voting")} ${slow}`, onLostMember)),
    client.transact(async (tx) => {
      await tx.call("pq-back", insert("open"), onLostMember);
      await gone.promise;
    }, { timeoutMs: 3_600_000 }),
  ]);
  await until(async () => (await back.prepared()).length > 0);
  await delay(500);
  lab?.cut(MEMBER_HOSTS[lost]);
  await voters.kill(lost);
  gone.resolve();
  const lostAt = performance.now();
  assertEquals((await outcomes).map(({ status }) => status), ["fulfilled", "rejected", "rejected"]);
  await back.query("begin; set local lock_timeout = '30 s'; lock orphan; commit");
  assertEquals(await back.query("table orphan"), [{ state: "voted" }]);
  const seconds = ((performance.now() - lostAt) / 1_000).toFixed(0);
  console.log(`A host was lost for good. Its branches ended within ${seconds} s`);
}
