/**
 * The fault scenarios of the PostgreSQL proof. After each, the database's three copies (the primary
 * and two standbys) must recover without an operator. "Master" means the leader of Muster's
 * cluster.
 */
import { existsSync, statSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import { typeOn, until } from "../support/host_nodes.ts";
import type { IsolatedHost } from "../support/isolated_host.ts";
import { type DatabaseLab, freeze, PATRONI, type Roles, type Scenario } from "./database_lab.ts";

/** Longer than the TTL of Patroni's leader lock (20 s) plus its `retry_timeout` (9 s). */
const FAULT_MS = 35_000;
/** Long enough for the other hosts to consider a host dead. */
const ABSENCE_MS = 10_000;
const NODE_PORT = 8001;
/** Matches the command line of `pg_rewind`. The brackets keep the pattern from matching itself. */
const PG_REWIND = "bin/pg_rewin[d]";

type Undo = () => Promise<void> | void;

const HOST_FAULTS: Record<string, (lab: DatabaseLab, host: IsolatedHost) => Promise<Undo> | Undo> =
  {
    kill: (lab, host) => lab.powerOff(host),
    freeze: (_lab, host) => freeze(host),
    cut: (lab, host) => lab.cut(host),
  };

/** Which copy's host fails, and which copy's host is the master at that time. */
const VICTIMS: Record<string, { victim: keyof Roles; master: keyof Roles }> = {
  "primary": { victim: "primary", master: "asynchronous" },
  "synchronous": { victim: "synchronous", master: "primary" },
  "asynchronous-master": { victim: "asynchronous", master: "asynchronous" },
  "primary-master": { victim: "primary", master: "primary" },
};

/** A scenario for each pair of a fault and a victim, such as `cut-primary`. */
const hostFaults = Object.entries(HOST_FAULTS).flatMap(([verb, fault]) =>
  Object.entries(VICTIMS).map(([noun, { victim, master }]): [string, Scenario] => [
    `${verb}-${noun}`,
    async (lab, roles) => {
      await lab.run(`muster transfer ${roles[master].name}`);
      const undo = await fault(lab, roles[victim]);
      await Promise.all([lab.writers.progress(lab.others(roles[victim])), delay(ABSENCE_MS)]);
      await undo();
    },
  ])
);

/** The scenarios, by the names that `--only` takes. */
export const FAULTS: Record<string, Scenario> = {
  ...Object.fromEntries(hostFaults),

  /**
   * A frozen Patroni cannot demote its PostgreSQL, which keeps running as a primary and still
   * reaches one standby. So Muster's node must kill both Patroni and PostgreSQL.
   */
  async "freeze-patroni"(lab, { primary, synchronous }) {
    const [frozen] = primary.processes(PATRONI);
    const heal = lab.cut(primary, [synchronous]);
    freeze(primary, PATRONI);
    await until(
      "Patroni is killed",
      () => !primary.processes(PATRONI).includes(frozen ?? 0),
      1_000,
    );
    heal();
  },

  /** Only Muster's node freezes. The proxy, Patroni and PostgreSQL on its host keep running. */
  async "freeze-node"(lab, { primary }) {
    const thaw = freeze(primary, "deno.* --isolat[e]");
    await delay(FAULT_MS);
    await lab.writers.progress(lab.others(primary));
    thaw();
  },

  /**
   * The primary must keep its role although it cannot reach the master. Patroni's `failsafe_mode`,
   * which keeps a primary up while it cannot renew its leader lock, is no help here: it needs every
   * standby to answer, and one is on the master's host.
   */
  async "cut-link-to-master"(lab, { primary, synchronous }) {
    await lab.run(`muster transfer ${synchronous.name}`);
    await lab.keepingPrimary(async () => {
      const heal = lab.cut(primary, [synchronous]);
      await delay(FAULT_MS);
      await lab.writers.progress(lab.others(synchronous));
      heal();
    });
  },

  /**
   * The asynchronous standby falls behind, and then the primary dies. That standby must not be
   * promoted, even though it cannot ask the synchronous one for its WAL position.
   */
  async "cut-links-then-kill"(lab, { primary, synchronous, asynchronous }) {
    await lab.run(`muster transfer ${asynchronous.name}`);
    const heal = lab.cut(primary, [asynchronous]);
    await lab.writers.progress([primary, synchronous]);
    const thaw = freeze(synchronous, PATRONI);
    const powerOn = await lab.powerOff(primary);
    await lab.writers.progress(lab.others(primary));
    thaw();
    heal();
    await powerOn();
  },

  /** The database must keep accepting writes while Muster's nodes cannot reach each other. */
  async "lose-quorum"(lab, { primary }) {
    await lab.keepingPrimary(async () => {
      const heals = lab.hosts.map(({ address }) => lab.network.block(address, NODE_PORT));
      await delay(FAULT_MS);
      await lab.writers.progress(lab.hosts);
      const { address } = primary;
      primary.write(".", { "admin.token": await lab.run("cat admin.token") });
      const health = `muster health --json --clusterip ${address} --token @admin.token`;
      assertEquals(JSON.parse(await typeOn(primary, health, 1)).quorum, false);
      for (const heal of heals) heal();
    });
  },

  async "fill-disk"(lab, { primary }) {
    await typeOn(primary, "fallocate -l 1T filler || cat /dev/zero >> filler || true");
    await lab.sql("CREATE TABLE overflow AS SELECT generate_series(1, 1e6)").catch(() => {});
    await delay(FAULT_MS);
    await lab.writers.progress(lab.others(primary));
    const next = (await lab.status()).copies.find(({ role }) => role === "primary");
    assert(next !== undefined && next.member.name !== primary.name, "The primary has not moved");
    await typeOn(primary, "rm filler");
  },

  /** All hosts lose power. Whichever two boot first must accept writes without the third. */
  async "restart-all"(lab) {
    for (const last of ["primary", "synchronous", "asynchronous"] as const) {
      const roles = await lab.settled();
      await lab.nodes.powerOff(...lab.hosts);
      const others = [roles.asynchronous, roles.synchronous, roles.primary]
        .filter((host) => host !== roles[last]);
      await Promise.all(
        others.map((host, at) => delay(at * ABSENCE_MS).then(() => lab.nodes.powerOn(host))),
      );
      await lab.writers.progress(others);
      await lab.nodes.powerOn(roles[last]);
    }
  },

  /**
   * The primary discards WAL that a powered-off standby needs, so that standby must be cloned
   * again.
   */
  async "fall-behind"(lab, { asynchronous }) {
    await lab.run("muster postgres set db max_slot_wal_keep_size=32MB wal_keep_size=16MB");
    const powerOn = await lab.powerOff(asynchronous);
    await delay(ABSENCE_MS);
    // Each round starts a new WAL segment, and its checkpoint discards old ones.
    const rounds = "-c 'SELECT txid_current()' -c 'SELECT pg_switch_wal()' -c CHECKPOINT ".repeat(
      6,
    );
    await lab.run(`muster postgres shell db -- ${rounds}`);
    await lab.run("muster postgres set db max_slot_wal_keep_size= wal_keep_size=");
    await powerOn();
    await until(
      "it is cloned again",
      async () =>
        (await lab.run("muster logs db --since 3m --lines 1000 || true")).includes("cloned again"),
      3_000,
    );
  },

  /** An update stops a former primary during its rewind, and must still succeed. */
  "update-during-rewind": (lab, roles) =>
    interruptRewind(lab, roles, () => lab.run("muster postgres update db --force")),

  /** Only `pg_rewind` dies, and the Patroni that started it keeps running. */
  "kill-rewind": (lab, roles) =>
    interruptRewind(lab, roles, () => {
      for (const pid of roles.primary.processes(PG_REWIND)) Deno.kill(pid, "SIGKILL");
    }),

  /**
   * Cloning 2 GB to a standby must cause no failover and no election. A `volume move` from a member
   * to itself replaces that member's copy.
   */
  async "large-clone"(lab, { asynchronous: { name } }) {
    await lab.sql("CREATE TABLE large (filler text) WITH (fillfactor = 10)");
    while (Number(await lab.sql("SELECT pg_table_size('large')")) < 2e9) {
      await lab.sql(
        "INSERT INTO large SELECT repeat(md5(n::text), 20) FROM generate_series(1, 5e4) n",
      );
    }
    await lab.settled();
    const term = async (): Promise<number> =>
      JSON.parse(await lab.run("muster health --json")).term;
    const before = await term();
    await lab.keepingPrimary(() =>
      lab.runSlow(`muster volume move db/data ${name} --from ${name}`)
    );
    assertEquals(await term(), before, "There was an election");
    await lab.sql("DROP TABLE large");
    await lab.run("muster volume delete db/data --previous");
  },
};

/**
 * Causes a failover, freezes the former primary's `pg_rewind` once it has begun to change files,
 * and calls `interrupt`. A clone must then replace those files before PostgreSQL starts on them.
 */
async function interruptRewind(
  lab: DatabaseLab,
  { primary, asynchronous }: Roles,
  interrupt: () => unknown,
): Promise<void> {
  await lab.run(`muster transfer ${asynchronous.name}`);
  const powerOn = await lab.powerOff(primary);
  await lab.writers.progress(lab.others(primary));
  // This table of 400 MB makes the rewind long enough to catch.
  await lab.sql(
    "CREATE TABLE ballast WITH (fillfactor = 10) AS " +
      "SELECT repeat(md5(n::text), 20) FROM generate_series(1, 5e4) n",
  );
  const table = await lab.sql("SELECT pg_relation_filepath('ballast')");
  const directory = `${primary.disk}/muster/volumes/db/data/data/pg`;
  await powerOn();
  await until("the rewind has changed files", () => existsSync(`${directory}/${table}`), 10);
  freeze(primary, PG_REWIND);

  const damagedInode = statSync(directory).ino;
  const replaced = until("a clone has replaced the files", () => {
    const hasStarted = existsSync(`${directory}/postmaster.pid`);
    const isReplaced = statSync(directory, { throwIfNoEntry: false })?.ino !== damagedInode;
    assert(isReplaced || !hasStarted, "PostgreSQL was started on the damaged files");
    return isReplaced;
  });
  await Promise.all([interrupt(), replaced]);
  await lab.sql("DROP TABLE ballast");
}

/** Shows that the check can fail: without synchronous mode, `cut-primary` loses rows. */
export async function withoutSynchronousMode(lab: DatabaseLab, roles: Roles): Promise<void> {
  await lab.run("muster exec db -- patronictl edit-config --force -q -s synchronous_mode=false");
  await until("commits do not wait", async () => !await lab.sql("SHOW synchronous_standby_names"));
  await FAULTS["cut-primary"]?.(lab, roles);
  await lab.writers.progress(lab.hosts);
  const { length } = await lab.lostRows();
  assert(length > 0, "No row was lost, so the other scenarios prove nothing");
  console.log(`  ${length} rows were lost, as expected`);
}
