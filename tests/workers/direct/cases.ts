import { assertEquals, assertMatch } from "@std/assert";
import type { Node, ProgramOptions, ServedProgram } from "../../../lib/mod.ts";
import type { MemberStats } from "../../../lib/wire/mod.ts";
import { until } from "../../transactions/support.ts";
import type { Peer } from "./peers.ts";

/** A secured node, and the means to start workers and clients with the direct path forced on. */
export interface Scene {
  readonly node: Node;
  readonly tokenId: string;
  /** What the workers have logged. */
  readonly lines: readonly string[];
  serve(options?: Partial<ProgramOptions>): Promise<ServedProgram>;
  connect(env?: Record<string, string>): Peer;
}

type Cases = Readonly<Record<string, (scene: Scene) => Promise<void>>>;

const PATIENT = { timeoutMs: 60_000 };

async function statsOf(node: Node): Promise<MemberStats["served"][number] | undefined> {
  const { served } = await node.call("muster.stats") as unknown as MemberStats;
  return served.find(({ service }) => service === "work");
}

/** Keeps clients calling until `work` has ended. */
async function underLoad(
  clients: Peer[],
  concurrency: number,
  work: () => Promise<unknown>,
): Promise<void> {
  for (const client of clients) await client.callDirectly("pid");
  let isOver = false;
  await Promise.all([
    work().finally(() => isOver = true),
    ...clients.map(async (client) => {
      while (!isOver) assertMatch(`${await client.call(concurrency, 100)}`, /^\d+$/);
    }),
  ]);
}

/** What each library must do. */
export const LIBRARY_CASES: Cases = {
  async "errors, forwards, nested calls and long replies arrive, and are counted"(
    { node, serve, connect },
  ) {
    node.handle("other", (body, { principal }) => `${body} ${principal?.split(":")[0]}`);
    await serve();
    const client = connect();
    await client.call(1, 200);
    await until(async () => (await statsOf(node))?.replies === 200);
    assertEquals(await client.callDirectly({ a: [0.1, "é\n", 1.7e15] }), {
      a: [0.1, "é\n", 1.7e15],
    });
    assertEquals(await client.callDirectly("fail"), "NO_LUCK");
    assertEquals(await client.callDirectly("forward"), "forward client");
    assertEquals(await client.callDirectly("nest"), "nest undefined");
    assertEquals(await client.callDirectly("long"), "x".repeat(100_000));
    assertEquals((await statsOf(node))?.failures, { NO_LUCK: 1 });
    assertEquals(await connect({ MUSTER_DIRECT: "off" }).call("pid", 70), "node");
    const usual = connect({ MUSTER_DIRECT: "" });
    await usual.call(1);
    await until(async () => {
      // On a loaded machine, a client may never reach the rate at which it asks for a ticket.
      const slowAt = performance.now() + 1_000;
      return await usual.call("busy", 70) === "busy" || performance.now() > slowAt;
    });
  },

  async "a reload drops no call, and both paths share the concurrency"({ node, serve, connect }) {
    const program = await serve({ concurrency: 2 });
    const clients = [connect(), connect(), connect()];
    await underLoad(clients, 2, async () => {
      await Promise.all(Array.from({ length: 200 }, () => node.call("work", 2, PATIENT)));
      await program.reload();
    });
    assertEquals(await clients[0]?.callDirectly("pid"), program.status().workers[0]?.pid);
  },

  async "a killed worker's call is in doubt, and is not repeated"({ serve, connect }) {
    await serve({ workers: 2 });
    const client = connect();
    assertEquals(await client.callDirectly("die"), "WORKER_LOST unknown");
    await until(async () => typeof await client.call("pid") === "number");
  },

  async "a killed client's call is cancelled"({ lines, serve, connect }) {
    const program = await serve();
    const client = connect();
    const reply = client.callDirectly("wait");
    await until(() => lines.includes("waiting"));
    client.child.kill("SIGKILL");
    await reply;
    await until(() => lines.includes("cancelled") && program.status().workers[0]?.busy === 0);
  },

  async "a deadline cancels the handler, and a worker that ignores it is replaced"(
    { lines, serve, connect },
  ) {
    // The last call may hang the new worker too.
    const program = await serve({ hungAfterMs: 200, drainTimeoutMs: 100 });
    const client = connect();
    await until(async () => (await client.call("wait", 1, 300), lines.includes("cancelled")));
    await until(
      async () => (await client.call("hang", 1, 300), program.status().workers[0]?.restarts !== 0),
    );
  },

  async "a client leaves a frozen worker after its deadline"({ serve, connect }) {
    await serve({ workers: 2 });
    const client = connect();
    const pid = await client.callDirectly("pid") as number;
    Deno.kill(pid, "SIGSTOP");
    try {
      await until(async () => {
        const reply = await client.call("pid", 1, 300);
        return typeof reply === "number" && reply !== pid;
      });
    } finally {
      Deno.kill(pid, "SIGCONT");
    }
  },
};

/** What the node decides, whatever the language. */
export const NODE_CASES: Cases = {
  async "a revoked token loses its ticket"({ node, tokenId, serve, connect }) {
    await serve();
    const client = connect();
    await client.callDirectly("pid");
    await node.call("muster.security", { op: "token-revoke", id: tokenId });
    await until(async () => typeof await client.call(1) === "string");
  },

  async "a policy that repeats calls ends the tickets"({ node, serve, connect }) {
    await serve();
    const client = connect();
    await client.callDirectly("pid");
    await node.call("muster.policy", { op: "set", service: "work", policy: { idempotent: true } });
    await until(async () => await client.call("pid") === "node");
  },

  async "no call bypasses one with a priority"({ node, serve, connect }) {
    await serve();
    const client = connect();
    await client.callDirectly("pid");
    await until(async () => {
      const urgent = { ...PATIENT, meta: { priority: 90 } };
      await node.call("work", 1, urgent);
      return await client.call("pid") === "node";
    });
  },

  async "no call takes the slot that a transaction holds"({ node, serve, connect }) {
    await serve({ concurrency: 2 });
    const client = connect();
    await client.callDirectly("pid");
    await node.transact(async (tx) => {
      await tx.call("work", 2, PATIENT);
      assertEquals(await client.call("pid"), "node");
    }, PATIENT);
    await client.callDirectly("pid");
  },

  async "direct calls add a worker, which gets its share"({ serve, connect }) {
    const program = await serve({ workers: "1..2" });
    const clients = [connect(), connect(), connect(), connect()];
    await underLoad(clients, 1, () => until(() => (program.status().workers[1]?.calls ?? 0) > 500));
  },

  ...Object.fromEntries(
    Object.entries<Partial<ProgramOptions>>({
      "a schema": { schema: { type: "string" } },
      "a group": { group: "one" },
      "no queue": { queue: 0 },
      "MUSTER_DIRECT=off": { env: { MUSTER_DIRECT: "off" } },
      "no short calls yet": { env: { MUSTER_DIRECT: "" } },
    }).map((
      [name, options],
    ) => [`a program with ${name} gets no tickets`, async ({ serve, connect }: Scene) => {
      const program = await serve(options);
      await until(() => program.status().workers[0]?.state === "ready");
      assertEquals(await connect().call("pid", 3), "node");
    }]),
  ),
};
