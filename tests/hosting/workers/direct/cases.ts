import { assert, assertEquals, assertMatch } from "@std/assert";
import {
  connect as connectClient,
  type Node,
  type ProgramOptions,
  type ServedProgram,
} from "../../../../lib/mod.ts";
import type { MemberStats } from "../../../../lib/base/wire/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { until } from "../../../support/polling.ts";
import type { Peer } from "./peers.ts";

/** A secured node, and the means to start workers and clients with the direct path forced on. */
export interface Scene {
  readonly node: Node;
  readonly tokenId: string;
  /** What the workers have logged. */
  readonly lines: readonly string[];
  serve(options?: Partial<ProgramOptions>): Promise<ServedProgram>;
  /** Starts a second member. */
  join(): Promise<Node>;
  connect(env?: Record<string, string>): Peer;
}

type Cases = Readonly<Record<string, (scene: Scene) => Promise<void>>>;

const PATIENT = { timeoutMs: 60_000 };

/** The statistics of the service "work". */
export async function statsOf(
  node: { call(service: string): Promise<unknown> },
): Promise<MemberStats["served"][number] | undefined> {
  const { served } = await node.call("muster.stats") as MemberStats;
  return served.find(({ service }) => service === "work");
}

/** How many sockets a process has open. */
export function socketsOf(pid: unknown): number {
  const args = [`/proc/${pid}/fd`, "-lname", "socket:*", "-printf", "."];
  return new Deno.Command("find", { args }).outputSync().stdout.length;
}

/** How often a process's main thread has gone to sleep. */
function sleepsOf(pid: number): number {
  const { stdout } = new Deno.Command("cat", { args: [`/proc/${pid}/status`] }).outputSync();
  return Number(/^voluntary_ctxt_switches:(.*)/m.exec(new TextDecoder().decode(stdout))?.[1]);
}

/** Keeps clients calling until `work` has ended. */
export async function underLoad(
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

async function checkOlderClient({ node, serve }: Scene, sendAhead: boolean): Promise<void> {
  await serve({ env: { MUSTER_DIRECT: "" }, sendAhead });
  const request = { op: "token-create", kind: "client", roles: ["client"] };
  const { token } = await node.call<{ token: string }>("muster.security", request);
  await using client = await connectClient({ clusterip: [node.address], token });
  async function isGranted(resends: boolean): Promise<boolean> {
    const socket = `muster-${crypto.randomUUID().replaceAll("-", "")}`;
    using _listener = Deno.listen({ transport: "unix", path: `\0${socket}` });
    const request = { op: "ticket", service: "work", socket, resends };
    return await client.call("muster.direct", request, PATIENT) !== null;
  }
  await until(async () => {
    await Promise.all(Array.from({ length: 70 }, () => node.call("work", "", PATIENT)));
    return await isGranted(!sendAhead);
  });
  if (!sendAhead) assertEquals(await isGranted(false), false);
}

/** Checks that a C client sleeps once for a call that has to wait behind others. */
export async function checkWakeUps({ serve, connect }: Scene): Promise<void> {
  const calls = 20;
  await serve();
  const client = connect();
  async function sleepsPerCall(): Promise<number> {
    await client.callDirectly("pid");
    const before = sleepsOf(client.child.pid);
    assertMatch(`${await client.call(1, calls)}`, /^\d+$/);
    return (sleepsOf(client.child.pid) - before) / calls;
  }
  // On a loaded machine, slow calls move to the node, which adds sleeps. So it may take retries.
  await underLoad([connect(), connect()], 1, () => until(async () => await sleepsPerCall() < 1.5));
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
    assertEquals((await statsOf(node))?.latency.reduce((sum, [, count]) => sum + count, 0), 200);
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

  async "local clients do not starve another member's calls"({ serve, connect, join }) {
    await serve();
    const remote = await join();
    await until(() => remote.call("work", 1).then(() => true, () => false));
    await underLoad([connect(), connect(), connect(), connect()], 1, async () => {
      for (let count = 0; count < 50; count++) await remote.call("work", 1, PATIENT);
    });
  },

  async "a traced call passes through the node, although its client has a ticket"(
    { serve, connect },
  ) {
    await serve();
    const client = connect();
    await client.callDirectly("pid");
    assertEquals(await client.call("traced"), "node");
  },

  async "a killed worker's call is in doubt, and is not repeated"({ lines, serve, connect }) {
    await serve({ workers: 2 });
    const client = connect();
    assertEquals(await client.callDirectly("die"), "WORKER_LOST unknown");
    await until(async () => typeof await client.call("pid") === "number");
    await until(() => lines.includes("dying"));
    assertEquals(lines.filter((line) => line === "dying").length, 1);
  },

  async "a crash fails no call that has not started, on either path"({ node, serve, connect }) {
    await serve({ workers: 2 });
    const client = connect();
    await underLoad([connect(), connect(), connect(), connect()], 1, async () => {
      let isOver = false;
      const callByNode = async (): Promise<void> => {
        while (!isOver) await node.call("work", 1, PATIENT);
      };
      const crash = client.callDirectly("crash").finally(() => isOver = true);
      const [outcome] = await Promise.all([crash, callByNode(), callByNode()]);
      assertEquals(outcome, "WORKER_LOST unknown");
    });
  },

  async "a long direct call leaves the other slots to the node"({ node, lines, serve, connect }) {
    await serve({ concurrency: 2 });
    const client = connect();
    await underLoad([connect()], 2, async () => {
      const reply = client.callDirectly("wait");
      await until(() => lines.includes("waiting"));
      await Promise.all(Array.from({ length: 20 }, () => node.call("work", 1, PATIENT)));
      client.child.kill("SIGKILL");
      await reply;
    });
  },

  async "a killed client's call is cancelled"({ lines, serve, connect }) {
    const program = await serve();
    const client = connect();
    await until(() => program.status().workers[0]?.state === "ready");
    const pid = program.status().workers[0]?.pid;
    const sockets = socketsOf(pid);
    const reply = client.callDirectly("wait");
    await until(() => lines.includes("waiting"));
    client.child.kill("SIGKILL");
    await reply;
    await until(() => lines.includes("cancelled") && program.status().workers[0]?.busy === 0);
    await until(() => socketsOf(pid) === sockets);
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

  async "a route ends the tickets"({ node, serve, connect }) {
    node.handle("work@v2", () => "routed");
    await serve();
    const client = connect();
    await client.callDirectly("pid");
    await node.call("muster.route", { op: "set", service: "work", route: { else: "v2" } });
    await until(async () => await client.call("pid") === "routed");
  },

  async "middleware ends the tickets"({ node, serve, connect }) {
    await serve();
    const client = connect();
    await client.callDirectly("pid");
    node.use({ handle: (body, _context, next) => next(body) });
    await until(async () => await client.call("pid") === "node");
  },

  async "a service whose calls are slow gets no tickets"({ node, serve, connect }) {
    await serve({ env: { MUSTER_DIRECT: "" } });
    await Promise.all(Array.from({ length: 70 }, () => node.call("work", true, PATIENT)));
    assertEquals(await connect().call("pid"), "node");
  },

  async "a ticket needs the right to call, and a socket of the protocol's form"({ node, serve }) {
    await serve();
    for (
      const [role, socket, code] of [
        ["read-only", `muster-${crypto.randomUUID().replaceAll("-", "")}`, "FORBIDDEN"],
        ["client", crypto.randomUUID(), "BAD_REQUEST"],
      ]
    ) {
      const request = { op: "token-create", kind: "client", roles: [role] };
      const { token } = await node.call<{ token: string }>("muster.security", request);
      await using client = await connectClient({ clusterip: [node.address], token });
      const asked = client.call("muster.direct", { op: "ticket", service: "work", socket });
      assertEquals((await failureOf(asked)).code, code);
    }
  },

  "a client that cannot resend gets no ticket": (scene) => checkOlderClient(scene, false),
  "with sendAhead, such a client gets one": (scene) => checkOlderClient(scene, true),

  async "a worker learns the caller's principal, and never its token"({ tokenId, serve, connect }) {
    await serve();
    const message = JSON.stringify(await connect().callDirectly("message"));
    assert(message.includes(`"client:${tokenId}"`) && !message.includes("muster-1-"), message);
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
      "a cache": { cache: { ttlMs: 1 } },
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
