/**
 * Benchmarks two-phase commits from C clients across two XATMI servers, each with its own
 * PostgreSQL database. The servers are built in two variants: `switch` joins a transaction through
 * the standard XA interface, and `enlist` through Muster's own C API. The baseline is a client that
 * prepares and commits in both databases itself, without Muster. Linux only.
 *
 * @module
 */
import { needing } from "../../../tests/support/database_server.ts";
import { median } from "../statistics.ts";
import { layOut, whole } from "../table.ts";
import { CLIENTS, CommitBank, type Transfers } from "./commit_bank.ts";
import { WARM_UP_MS } from "./mod.ts";

const BASELINE = "bare C client";
const CLIENT_COUNTS = [1, CLIENTS];

/** By contender, the median commits per second at each of `CLIENT_COUNTS`. */
export type CommitRates = Record<string, number[]>;

/** Measures all contenders; `null` without PostgreSQL. */
export async function measureCommits(seconds: number, rounds: number): Promise<CommitRates | null> {
  if (needing(["postgres"], "").ignore) return null;
  await using stack = new AsyncDisposableStack();
  const bank = await CommitBank.open(stack);
  const rates = await measureInTurns(await startContenders(bank), seconds, rounds);
  await bank.audit();
  return rates;
}

/** Starts the clusters and their clients. */
export async function startContenders(bank: CommitBank): Promise<Record<string, Transfers>> {
  const contenders: Record<string, Transfers> = {
    [BASELINE]: bank.startClients(`${bank.directory}/bare`),
  };
  for (const server of ["switch", "enlist"] as const) {
    for (const size of [1, 3]) {
      const env = {
        MUSTER_CLUSTERIP: await bank.startCluster(server, size),
        MUSTER_CONTEXT: "none",
      };
      const name = `${server}, ${size === 1 ? "1 node" : "3 nodes"}`;
      contenders[name] = bank.startClients(`${bank.directory}/client`, env);
      // With a deferred log, the master logs nothing about a transaction until it decides the
      // outcome. That is faster, but open transactions abort if the master changes.
      const deferring = { ...env, MUSTER_DEFER_LOG: "on" };
      contenders[`${name}, deferred log`] = bank.startClients(
        `${bank.directory}/client`,
        deferring,
      );
    }
  }
  return contenders;
}

/** Warms the contenders up, and measures them in alternating order. */
export async function measureInTurns(
  contenders: Record<string, Transfers>,
  seconds: number,
  rounds: number,
): Promise<CommitRates> {
  const turns = Object.entries(contenders).map(([name, run]) => ({
    name,
    run,
    samples: CLIENT_COUNTS.map((): number[] => []),
  }));
  for (const { run } of turns) await run(CLIENTS, WARM_UP_MS / 1_000 + seconds);
  for (let round = 1; round <= rounds; round++) {
    console.error(`commits: round ${round} of ${rounds}`);
    for (const { run, samples } of round % 2 === 1 ? turns : turns.toReversed()) {
      for (const [index, clients] of CLIENT_COUNTS.entries()) {
        samples[index]?.push(await run(clients, seconds));
      }
    }
  }
  return Object.fromEntries(turns.map(({ name, samples }) => [name, samples.map(median)]));
}

/** The rates, each with its ratio to that of `baseline`. */
export function commitTable(rates: CommitRates | null, baseline: string = BASELINE): string {
  if (rates === null) return "For commits: apt-get install postgresql libpq-dev";
  const ratio = (rate: number, index: number) =>
    (rate / (rates[baseline]?.[index] ?? NaN)).toFixed(2);
  return layOut([
    ["commits/s", "1 client", "ratio", `${CLIENTS} clients`, "ratio"],
    ...Object.entries(rates).map(([name, each]) => [
      name,
      ...each.flatMap((rate, index) => [whole(rate), ratio(rate, index)]),
    ]),
  ]);
}
