/**
 * Servers that run scripts: `programs/clerk.c` on Berkeley DB or the PostgreSQL switch, and
 * `go-clerk` on PostgreSQL.
 *
 * A script has steps like `VERB:NAME(TEXT)`, and ends at the first failure, unless that verb starts
 * with `-`. The text of `call`, `talk`, `post` and `forward` is a script for the next server.
 *
 * @module
 */
import { assert } from "@std/assert";
import {
  type ClusterClient,
  ClusterError,
  type Node,
  type ProgramOptions,
} from "../../../lib/mod.ts";
import type { TxSummary } from "../../../lib/messaging/transactions/protocol/mod.ts";
import { outputOf } from "../output_of.ts";
import { until } from "../polling.ts";
import { shell } from "./shell.ts";

/** The clerks' languages. */
export const LANGUAGES = ["c", "go"] as const;
/** The arguments of `buildserver` for the clerk in C. */
const CLERK_SOURCES = '-r clerk_switch -f "$PROGRAMS/clerk.c" -l -ldb';
/** What a clerk needs in PostgreSQL. */
export const LEDGER_SCHEMA = "create table ledger (entry text)";

type Caller = Node | ClusterClient;

/** Builds `c-clerk`, `pq-clerk`, `ecpg-clerk` and `go-clerk` where the library is installed. */
export async function buildClerks(cwd: string): Promise<void> {
  await shell(
    cwd,
    `buildserver -o c-clerk ${CLERK_SOURCES}
    cc $CFLAGS -DON_POSTGRESQL $(pkg-config --cflags xatmi libpq) -c "$PROGRAMS/clerk.c"
    buildserver -o pq-clerk -r PostgreSQL -f clerk.o
    ecpg -o embedded.c "$PROGRAMS/embedded.pgc"
    buildserver -o ecpg-clerk -r PostgreSQL -f 'clerk.o embedded.c'`,
  );
  const build = ["go", "build", "-buildvcs=false", "-o", `${cwd}/go-clerk`];
  await outputOf(build, new URL("../../xatmi/go-clerk", import.meta.url));
}

/** A clerk with a Berkeley DB of its own, which offers `name` and runs `start`. */
export function clerk(
  cwd: string,
  build: string,
  name: string,
  start: string = "level",
  env: Record<string, string> = {},
): ProgramOptions {
  return {
    command: [`${cwd}/${build}-clerk`, `offer:${name} ${start}`],
    env: { XATMI_OPENINFO: Deno.makeTempDirSync({ dir: cwd }), ...env },
    startTimeoutMs: 60_000,
  };
}

/** Runs a script. The message of a `TPESVCFAIL` names the step that failed, and why. */
export function runScript(caller: Caller, service: string, script: string): Promise<string> {
  return (caller as Node).call<string>(service, script, { timeoutMs: 60_000 }).catch((thrown) => {
    const error = ClusterError.from(thrown);
    throw ClusterError.from({
      ...error.toJSON(),
      message: error.details?.["body"] ?? error.message,
    });
  });
}

/** Waits until a script succeeds, and returns its reply. */
export async function untilRuns(caller: Caller, service: string, script: string): Promise<string> {
  let last: Promise<string> | undefined;
  await until(() => (last = runScript(caller, service, script)).then(() => true, () => false))
    .catch(() => {});
  return await last!;
}

/** Waits until the cluster has no unfinished transaction. */
export function untilFinished(caller: Caller): Promise<void> {
  return until(async () =>
    (await (caller as Node).call<{ total: number }>("muster.tx", { op: "list" })).total === 0
  );
}

/**
 * Checks that a commit reports a hazard (a branch with an unknown outcome). A commit waits only 1 s
 * for its branches, so on a stalled machine it may return before it knows. Hence up to three
 * attempts.
 */
export async function assertHazard(
  node: Node,
  reportsHazard: () => Promise<boolean>,
): Promise<void> {
  const earlier = await hazardsOf(node);
  for (let attempt = 1; !await reportsHazard(); attempt++) {
    await forgetHazard(node, earlier);
    assert(attempt < 3, "The commit succeeded");
  }
}

async function hazardsOf(node: Node): Promise<string[]> {
  const list = await node.call<{ transactions: TxSummary[] }>("muster.tx", { op: "list" });
  return list.transactions.filter(({ state }) => state === "hazard").map(({ id }) => id);
}

/** Waits for a transaction in the state `hazard` other than the `earlier` ones, and forgets it. */
export function forgetHazard(node: Node, earlier: string[] = []): Promise<void> {
  return until(async () => {
    const id = (await hazardsOf(node)).find((each) => !earlier.includes(each));
    if (id !== undefined) await node.call("muster.tx", { op: "forget", id });
    return id !== undefined;
  });
}

/** What these clerks in C have committed, once none of them has an open or prepared branch. */
export async function entriesOf(caller: Caller, cwd: string, names: string[]): Promise<string[]> {
  const files: string[] = [];
  for (const name of names) {
    await untilRuns(caller, name, `dump(${cwd}/entries)`);
    files.push(Deno.readTextFileSync(`${cwd}/entries`));
  }
  return files.join("").split("\n").slice(0, -1);
}

/** The strings in a queue, once all are ready. */
export async function messagesIn(caller: Pick<Node, "queue">, name: string): Promise<string[]> {
  const queue = caller.queue(name);
  await until(async () => {
    const { running, delayed } = (await queue.show()).counts;
    return running + delayed === 0;
  });
  const found: string[] = [];
  let after: string | null | undefined;
  while (after !== null) {
    const { jobs, next } = await queue.peek({ limit: 500, ...after && { after } });
    for (const { body } of jobs) found.push(Object(body)["muster.xatmi"]?.body ?? body);
    after = next;
  }
  return found;
}
