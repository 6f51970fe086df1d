/**
 * The bank test for XATMI servers, on Berkeley DB's XA switch in C and on PostgreSQL in Go.
 *
 * A server begins each transfer, itself or by `AUTOTRAN`, and books the debit. By a call, a
 * conversation or an event it reaches one of the programs that share a service, which books the
 * credit, dequeues the order and enqueues a receipt, itself or by an event. Some conversations are
 * disconnected, and must abort. Meanwhile each party fails in turn.
 *
 * `deno run -A tests/prove/xatmi_bank.ts [--seconds 600] [--silent] [--postgresql | --failover]`
 *
 * With `--silent`, which needs root, hosts are cut off instead of killed. With `--postgresql`, all
 * servers use the PostgreSQL switch, through libpq or ECPG, and the databases fail too.
 * `--failover` runs those on `muster postgres`, and needs root, bubblewrap and Patroni.
 *
 * @module
 */
import { randomInt } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { DatabaseServer } from "../support/database_server.ts";
import { until } from "../support/polling.ts";
import {
  buildClerks,
  entriesOf,
  LANGUAGES,
  LEDGER_SCHEMA,
  untilFinished,
  untilRuns,
} from "../support/xatmi/clerks.ts";
import { shell } from "../support/xatmi/shell.ts";
import { DATABASE_HOSTS, MEMBER_HOSTS, NetworkLab } from "./support/network_lab.ts";
import { SecuredVoters } from "./support/secured_voters.ts";
import { flagNumber } from "./support/table.ts";
import { proveFailover } from "./xatmi_bank/failover.ts";
import { proveOnPostgresql } from "./xatmi_bank/postgresql.ts";
import { audit, createQueues, programOf, Transfers } from "./xatmi_bank/transfers.ts";

/** The programs of each member. The first has the initiators. */
const PROGRAMS = [["c-front", "go-front"], ["c-left", "c-right"], ["c-far", "go-far"]] as const;
const PARTIES = ["initiator", "participant", "master"] as const;
/** Milliseconds of the longest cut: beyond the time for which a prepared branch keeps its slot. */
const CUT_MS = 15_000;

/** The size of a run. Each party fails at least once. */
export interface XatmiBankOptions {
  readonly seconds: number;
  /** Makes the faults silent. */
  readonly lab?: NetworkLab | undefined;
  readonly log?: (line: string) => void;
}

/** Runs the test with the clerks that are built in `cwd`, and throws if a guarantee is broken. */
export async function proveXatmiBank(cwd: string, options: XatmiBankOptions): Promise<void> {
  const { seconds, lab, log } = options;
  await using db = await DatabaseServer.start("postgres");
  await db.query(LEDGER_SCHEMA);
  const ledger = lab ? await db.expose(DATABASE_HOSTS.postgres) : db.url;
  const directory = Deno.makeTempDirSync({ dir: cwd });
  Deno.writeTextFileSync(`${directory}/resources`, JSON.stringify({ ledger }));
  for (const [index, names] of PROGRAMS.entries()) {
    const programs = Object.fromEntries(
      names.map((name) => [name, programOf(cwd, name, { LEDGER: ledger })]),
    );
    Deno.writeTextFileSync(`${directory}/services-${index}`, JSON.stringify({ programs }));
  }
  await using voters = new SecuredVoters(directory, ["--resources", `${directory}/resources`], lab);
  voters.flagsOf = (index) => ["--services", `${directory}/services-${index}`];
  await voters.startAll();
  const { admin } = voters;
  await createQueues(admin);
  const load = new Transfers(admin, LANGUAGES);
  try {
    await load.untilEachFormEnds();
    const endAt = performance.now() + seconds * 1_000;
    for (let round = 0; round < PARTIES.length || performance.now() < endAt; round++) {
      const fault = await inflict(voters, round, lab);
      await load.untilEachFormEnds();
      log?.(`Fault ${round + 1} (${fault}): ${load}`);
    }
  } finally {
    await load.stop();
  }
  await untilFinished(admin);
  await until(async () => (await db.prepared()).length === 0);
  const entries = [
    ...await entriesOf(admin, cwd, PROGRAMS.flat().filter((name) => name.startsWith("c-"))),
    ...(await db.query("select entry from ledger")).map(({ entry }) => String(entry)),
  ];
  await audit(admin, load, entries);
  log?.(`Passed: ${load}`);
}

/** Makes one party fail and return, and says how. */
async function inflict(voters: SecuredVoters, round: number, lab?: NetworkLab): Promise<string> {
  const party = PARTIES[round % PARTIES.length];
  const master = await voters.master();
  const index = party === "master" ? master : party === "initiator" ? 0 : randomInt(1, 3);
  if (lab !== undefined) {
    const heal = lab.cut(MEMBER_HOSTS[index]!);
    await delay(randomInt(1_000, CUT_MS)).finally(heal);
    return `the ${party}'s host is cut off`;
  }
  if (party === "master" || Math.floor(round / PARTIES.length) % 2 === 1) {
    await voters.kill(index);
    await voters.start(index);
    return `the ${party}'s member is killed`;
  }
  for (const name of PROGRAMS[index]!) {
    const pid = Number(await untilRuns(voters.admin, name, "pid"));
    // That call has run between two transfers.
    await delay(randomInt(100));
    Deno.kill(pid, "SIGKILL");
  }
  return `the ${party}s are killed`;
}

if (import.meta.main) {
  const failsOver = Deno.args.includes("--failover");
  const lab = failsOver || Deno.args.includes("--silent") ? await NetworkLab.enter() : undefined;
  const cwd = Deno.makeTempDirSync({ prefix: "muster-xatmi-bank-" });
  try {
    await shell(cwd, 'make -j2 -C "$CLIENTS/c" install PREFIX="$PWD/prefix" BUILD="$PWD/build"');
    await buildClerks(cwd);
    const seconds = flagNumber("seconds", 600);
    if (lab && failsOver) await proveFailover(cwd, lab);
    else if (Deno.args.includes("--postgresql")) await proveOnPostgresql(cwd, seconds, lab);
    else await proveXatmiBank(cwd, { seconds, lab, log: console.log });
  } finally {
    Deno.removeSync(cwd, { recursive: true });
  }
}
