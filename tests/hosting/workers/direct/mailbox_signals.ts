/** Kills and stops the client, the worker and the node in each state of a mailbox. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import type { Json } from "../../../../lib/mod.ts";
import { outputOf } from "../../../support/output_of.ts";
import { until } from "../../../support/polling.ts";
import { ProcessCluster } from "../../../support/process_cluster.ts";
import { type Built, Peer } from "./peers.ts";

/** `answered` is the state word's `done`, before the client has read the reply. */
const STATES = ["idle", "posted", "taken", "answered"] as const;
const WORDS = { idle: 1, posted: 2, taken: 256, answered: 1 };

type State = typeof STATES[number];

interface Fault {
  readonly victim: "client" | "worker" | "node";
  readonly signal: "SIGKILL" | "SIGSTOP";
  /** What the client prints. */
  readonly outcome: (state: State) => RegExp;
  /** The states in which the call cannot start directly. */
  readonly neverStarts?: readonly State[];
}

interface Attempt {
  readonly client: Peer;
  readonly node: number;
  readonly body: string;
  /** Resolves once a new client has made a direct call. */
  readonly callAsAnother: () => Promise<void>;
}

const FAULTS: readonly Fault[] = [
  { victim: "client", signal: "SIGKILL", outcome: () => /^null$/, neverStarts: ["idle", "posted"] },
  { victim: "client", signal: "SIGSTOP", outcome: () => /^ran$/ },
  {
    victim: "worker",
    signal: "SIGKILL",
    // If the restart takes too long, the node refuses the call, which is then not in doubt.
    outcome: (state) => state === "taken" ? /^WORKER_LOST unknown$/ : /^(ran|UNAVAILABLE)$/,
    neverStarts: ["idle", "posted"],
  },
  {
    victim: "worker",
    signal: "SIGSTOP",
    outcome: (state) => state === "answered" ? /^ran$/ : /^TIMEOUT/,
    neverStarts: ["idle", "posted"],
  },
  // The worker may answer before it notices that its node is gone.
  ...(["SIGSTOP", "SIGKILL"] as const).map((signal): Fault => ({
    victim: "node",
    signal,
    outcome: (state) =>
      state === "answered" ? /^ran$/ : /^(ran$|TIMEOUT|UNREACHABLE|NO_CLUSTER|WORKER_LOST)/,
  })),
];

function send(pid: number, signal: Deno.Signal): void {
  try {
    Deno.kill(pid, signal);
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
}

/** Whether each thread of a process has stopped or ended. */
async function hasHalted(pid: number): Promise<boolean> {
  const states = await outputOf(["ps", "-L", "-o", "stat=", "-p", `${pid}`], "/").catch(() => "");
  return !/^[^TZ]/m.test(states);
}

/** Stops a process until the result is disposed. */
export async function freeze(pid: number): Promise<Disposable> {
  send(pid, "SIGSTOP");
  await until(() => hasHalted(pid));
  return { [Symbol.dispose]: () => send(pid, "SIGCONT") };
}

/** Waits for a state of the client's mailbox. On a busy machine, its ticket may end first. */
function reaches({ child }: Peer, state: State): Promise<boolean> {
  const read = () => outputOf(["od", "-An", "-N4", "-tu4", `/proc/${child.pid}/fd/100`], "/");
  return until(async () => Number(await read()) === WORDS[state], { timeoutMs: 1_500 })
    .then(() => true, () => false);
}

/** Leads a call into a state, and holds it there with SIGSTOP. Returns whether that worked. */
async function hold(
  state: State,
  client: Peer,
  worker: number,
  call: () => void,
): Promise<boolean> {
  if (state === "idle") return await reaches(client, "idle");
  if (state === "taken") {
    call();
    return await reaches(client, "taken") &&
      await until(() => hasHalted(worker), { timeoutMs: 1_500 }).then(() => true, () => false);
  }
  await freeze(worker);
  call();
  if (!await reaches(client, "posted")) return false;
  if (state === "posted") return true;
  await freeze(client.child.pid);
  send(worker, "SIGCONT");
  return await reaches(client, "answered");
}

/** Resolves to what the client prints, or to `undefined` if the call has missed the state. */
async function inject(
  { victim, signal }: Fault,
  state: State,
  { client, node, body, callAsAnother }: Attempt,
): Promise<Json | undefined> {
  let worker: unknown;
  await until(async () => typeof (worker = await client.call("pid")) === "number");
  const pids = { client: client.child.pid, worker: worker as number, node };
  const mustTimeOut = victim === "node" || (victim === "worker" && signal === "SIGSTOP");
  let reply: Promise<Json> | undefined;
  const call = () => reply ??= client.call(body, 1, mustTimeOut ? 2_000 : 60_000).catch(() => null);
  try {
    if (!await hold(state, client, pids.worker, call)) return undefined;
    send(pids[victim], signal);
    await until(() => hasHalted(pids[victim]));
    const outcome = call();
    if (victim !== "worker") send(pids.worker, "SIGCONT");
    if (victim === "client") await callAsAnother();
    send(pids.client, "SIGCONT");
    return await outcome;
  } finally {
    for (const pid of Object.values(pids)) send(pid, "SIGCONT");
  }
}

export async function checkSignals(built: Built, test: Deno.TestContext): Promise<void> {
  const [file, RUNS] = [`${built.path}.signals.json`, `${built.path}.runs`];
  const work = { command: [built.path], env: { ...built.env, RUNS } };
  Deno.writeTextFileSync(file, JSON.stringify({ programs: { work } }));
  Deno.writeTextFileSync(RUNS, "");
  await using cluster = new ProcessCluster();
  const start = () => cluster.start("ada", undefined, "--services", file);
  let node = await start();
  const connect = () => new Peer(built, ["client"], { MUSTER_CLUSTERIP: node.address });
  async function callAsAnother(): Promise<void> {
    await using another = connect();
    await until(async () => typeof await another.call("pid") === "number");
  }
  let attempts = 0;
  for (const fault of FAULTS) {
    for (const state of STATES) {
      await test.step(`${fault.signal} for the ${fault.victim}, while ${state}`, async () => {
        let body = "";
        let outcome: Json | undefined;
        await until(async () => {
          body = `once-${state === "taken" ? "freeze" : "echo"}-${++attempts}`;
          await using client = connect();
          outcome = await inject(fault, state, { client, node: node.pid, body, callAsAnother });
          return outcome !== undefined;
        });
        if (fault.victim === "node" && fault.signal === "SIGKILL") node = await start();
        await callAsAnother();
        assertMatch(`${outcome}`, fault.outcome(state));
        const runs = Deno.readTextFileSync(RUNS).split("\n")
          .filter((line) => line.startsWith(`${body} `));
        assert(outcome === "ran" ? runs.length === 1 : runs.length <= 1, `${runs}`);
        if (fault.neverStarts?.includes(state)) {
          assertEquals(runs.includes(`${body} direct`), false);
        }
      });
    }
  }
}
