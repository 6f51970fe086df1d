/** What only a mailbox does, between C programs that have `mailbox_hooks.c`. */
import { assert, assertEquals } from "@std/assert";
import type { ServedProgram } from "../../../../lib/mod.ts";
import { outputOf } from "../../../support/output_of.ts";
import { until } from "../../../support/polling.ts";
import { type Scene, socketsOf, statsOf, underLoad } from "./cases.ts";
import { freeze } from "./mailbox_signals.ts";
import type { Peer } from "./peers.ts";

async function pidsOf(program: ServedProgram, count: number): Promise<number[]> {
  const ready = () => program.status().workers.filter(({ state }) => state === "ready");
  await until(() => ready().length === count);
  return ready().map(({ pid }) => pid as number);
}

/** Keeps a client calling until it has two sockets more than `plain`, which asks for no ticket. */
async function awaitBothSeats(client: Peer, plain: Peer): Promise<void> {
  await plain.call(1);
  await until(async () => {
    await client.call("pid");
    return socketsOf(client.child.pid) === socketsOf(plain.child.pid) + 2;
  });
}

async function checkPath(
  { node, serve, connect }: Scene,
  path: "socket" | "mailbox",
  env: { worker?: Record<string, string>; client?: Record<string, string> },
): Promise<void> {
  await serve({ env: { MUSTER_DIRECT: "always", ...env.worker } });
  const client = connect(env.client);
  await until(async () => {
    assertEquals(typeof await client.call(1, 20), "number");
    return ((await statsOf(node))?.direct?.[path] ?? 0) > 0;
  });
  assertEquals((await statsOf(node))?.direct?.[path === "socket" ? "mailbox" : "socket"], 0);
}

/** The client becomes another user once it has started. That needs root. */
export function checkOtherUser(scene: Scene): Promise<void> {
  const client = { MAILBOX_FAULT: "other-user", ASAN_OPTIONS: "detect_leaks=0" };
  return checkPath(scene, "mailbox", { client });
}

/** Drives several threads of two workers over all three paths, through adoptions and a reload. */
export async function checkThreads({ node, serve, connect }: Scene): Promise<void> {
  const program = await serve({ workers: 2, concurrency: 3 });
  const failing = connect();
  async function disturb(): Promise<void> {
    for (let count = 0; count < 20; count++) {
      assertEquals(await failing.callDirectly("fail"), "NO_LUCK");
      await failing.callDirectly("pid", 200);
      await node.call("work", 3, { timeoutMs: 60_000 });
    }
  }
  await underLoad([connect(), connect()], 3, async () => {
    await disturb();
    await underLoad([connect({ MUSTER_MAILBOX: "off" })], 3, disturb);
    await program.reload();
  });
}

export const MAILBOX_CASES: Record<string, (scene: Scene) => Promise<void>> = {
  "the statistics show calls through a mailbox": (scene) => checkPath(scene, "mailbox", {}),
  "a worker with MUSTER_MAILBOX=off is called over a socket": (scene) =>
    checkPath(scene, "socket", { worker: { MUSTER_MAILBOX: "off" } }),
  ...Object.fromEntries(["absent", "unsealed", "short"].map((MAILBOX_FAULT) => [
    `a client whose shared memory is ${MAILBOX_FAULT} uses a socket`,
    (scene: Scene) => checkPath(scene, "socket", { client: { MAILBOX_FAULT } }),
  ])),

  async "no call waits for a busy worker while another is idle"({ serve, connect }) {
    const program = await serve({ workers: 2 });
    const pids = await pidsOf(program, 2);
    const client = connect();
    const plain = connect({ MUSTER_DIRECT: "off" });
    // A frozen worker neither reports nor ends its tickets, so only the mailbox can avoid it.
    for (const busy of pids) {
      // On a busy machine, the mailbox may end before the worker is frozen.
      await until(async () => {
        await awaitBothSeats(client, plain);
        using _frozen = await freeze(busy);
        return await client.call("pid", 20, 1_000) === pids.find((pid) => pid !== busy);
      });
    }
  },

  async "a worker with a long call keeps its seat"({ lines, serve, connect }) {
    await pidsOf(await serve({ workers: 2 }), 2);
    const waiting = connect();
    const reply = waiting.callDirectly("wait");
    // By the time that the node has cancelled another client's call, the first one is long.
    await until(() => lines.includes("waiting"));
    await connect().call("wait", 1, 200);
    await awaitBothSeats(connect(), connect({ MUSTER_DIRECT: "off" })).finally(() =>
      waiting.child.kill("SIGKILL")
    );
    await reply;
  },

  async "idle programs use no CPU"({ serve, connect }) {
    await serve();
    const client = connect();
    const pids = [await client.callDirectly("pid", 1_000), client.child.pid];
    const script = pids.map((pid) => `cat /proc/${pid}/task/*/schedstat`).join(";");
    let before = "";
    await until(async () => before === (before = await outputOf(["sh", "-c", script], "/")));
  },

  async "garbage in a mailbox harms no other client"({ node, serve, connect }) {
    const program = await serve({ workers: 2, concurrency: 2 });
    const pids = await pidsOf(program, 2);
    const careless = connect({ MAILBOX_FAULT: "garbage" });
    const send = () => careless.call("an-echo-that-is-long-enough-to-be-hit", 20, 30);
    await underLoad([connect(), connect()], 2, async () => {
      for (let count = 0; count < 300; count++) await send();
      await until(async () => await send() === "WORKER_LOST unknown", { pollMs: 0 });
    });
    assertEquals(await pidsOf(program, 2), pids);
    assert((await statsOf(node))?.direct?.mailbox);
  },
};
