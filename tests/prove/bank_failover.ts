/**
 * Proves that distributed transactions and queues survive PostgreSQL failovers. As in `bank.ts`,
 * clients transfer money between the databases `orders` and `stock`. Here `orders` is a
 * `muster postgres` database, whose primary is powered off, cut off and switched over under load.
 * `stock` stays in MariaDB, and both record each transfer, so their records differ if a failover
 * loses a commit.
 *
 *     deno run -A tests/prove/bank_failover.ts [--only jobs|queues] [--faults NAME,…]
 *
 * Queues on PostgreSQL cannot be transactional, so there are two stages. `jobs` adds transactional
 * jobs, from queues in Muster's own state, to the transfers: two-phase jobs commit in both
 * databases, and one-phase jobs in only one. `queues` adds ordinary jobs whose queues are stored in
 * the database that fails over.
 *
 * It needs root, bubblewrap, Go, MariaDB, Debian's PostgreSQL, and Patroni 4.0.7 or later.
 *
 * @module
 */
import { assert, assertEquals } from "@std/assert";
import { parseArgs } from "@std/cli/parse-args";
import { buildGoProgram } from "../support/clients/transaction_programs.ts";
import { audit, awaitRecovery, createJobQueue, Load } from "./bank.ts";
import { QueueLoad } from "./bank_failover/queue_load.ts";
import { ReplicatedBank } from "./bank_failover/replicated_bank.ts";
import { OnePhaseJobs } from "./bank/bank_one_phase.ts";
import { isInLab, NetworkLab } from "./support/network_lab.ts";
import { DatabaseLab } from "./postgres/database_lab.ts";
import { failOver, FAILOVERS } from "./postgres/failovers.ts";

/** Two-phase jobs that are enqueued before each fault, and again after the failover. */
const JOBS = 60;

const STAGES = [jobs, queues];

const flags = parseArgs(Deno.args, { string: ["only", "faults"] }) as {
  only?: string;
  faults?: string;
};
const faults = flags.faults?.split(",") ?? Object.keys(FAILOVERS);
for (const name of faults) assert(name in FAILOVERS, `No fault ${name}`);
const stages = STAGES.filter(({ name }) => flags.only === undefined || name === flags.only);
assert(stages.length > 0, `No stage ${flags.only}`);

// This caches Go's modules, which cannot be downloaded once `NetworkLab.enter` has restarted this
// script in an isolated network namespace.
if (!isInLab()) await buildGoProgram("/dev/null");
await using lab = new DatabaseLab(await NetworkLab.enter(), false);
await using bank = new ReplicatedBank(lab);
await lab.nodes.scenario(() => bank.create(), "create");
for (const stage of stages) await lab.nodes.scenario(stage);
console.log("Passed");

async function jobs(): Promise<void> {
  await bank.restart("--resources resources.json");
  await createJobQueue(bank, true);
  const onePhase = new OnePhaseJobs(bank);
  await onePhase.create();
  let total = 0;
  const load = new Load(bank, onePhase);
  await inflictFaults(load, () => {
    total += JOBS;
    return load.prepareFault(total);
  });
  await awaitRecovery(bank, total);
  console.log(`  ${total} two-phase jobs; one-phase: ${JSON.stringify(await onePhase.audit())}`);
  await audit(bank, load.outcomes, total);
  await bank.clear();
}

async function queues(): Promise<void> {
  await bank.restart("--resources resources.json --queues env:DATABASE_URL");
  await using queue = new QueueLoad(bank);
  await queue.start();
  const load = new Load(bank, new OnePhaseJobs(bank));
  await inflictFaults(load, () => Promise.all([load.prepareFault(0), queue.progress()]));
  console.log(`  ${await queue.audit()}`);
  await awaitRecovery(bank, 0);
  await audit(bank, load.outcomes, 0);
}

/**
 * Inflicts each fault, and then stops the load. `awaitWork` waits for the load to make progress,
 * which it must do before each fault is repaired.
 */
async function inflictFaults(load: Load, awaitWork: () => Promise<unknown>): Promise<void> {
  await using _running = load;
  for (const name of faults) {
    const seconds = await failOver(lab, name, awaitWork);
    console.log(`  ${name}: work resumed within ${seconds} s. Transfers: ${load}`);
  }
  console.log(`  errors: ${JSON.stringify(load.reasons)}`);
  assertEquals(await lab.lostRows(), [], "Acknowledged rows are lost");
}
