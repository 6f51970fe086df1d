/** Priorities, unsolicited messages and event filters, with servers on two members. */
import { assertEquals } from "@std/assert";
import { connect, type Json, type Node } from "../../lib/mod.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { outputOf } from "../support/output_of.ts";
import { until } from "../support/polling.ts";
import { FIELD_TABLES } from "../support/xatmi/programs.ts";
import { shell } from "../support/xatmi/shell.ts";

const PATIENT = { timeoutMs: 30_000 };

/** Starts both servers, and the handlers by which a client fills the queue of the first. */
async function startServers(cwd: string, first: Node, second: Node): Promise<void> {
  const options = { cwd, env: FIELD_TABLES };
  const program = await first.serve("WHO", { ...options, command: ["./notifier"] });
  await second.serve("FORWARD", { ...options, command: ["./notifier", "relay"] });
  const held = Promise.withResolvers<void>();
  first.handle("held", () => held.promise);
  first.handle("gate", async (count: string) => {
    held.resolve();
    await until(() => program.status().waiting === Number(count));
    return count;
  });
}

async function awaitServices(nodes: Node[], services: string[]): Promise<void> {
  const wanted = ["COUNT", "OVERHEAR", "gate", ...services];
  for (const node of nodes) {
    await until(() => wanted.every((name) => node.members.some((m) => m.services.includes(name))));
  }
}

async function checkSecured(cwd: string, test: Deno.TestContext): Promise<void> {
  await using cluster = new LocalCluster();
  const node = await cluster.found({
    secure: true,
    profile: "local",
    onTokens() {},
    volatileTransactions: true,
  });
  const secure = (request: Json) => node.call<{ token: string }>("muster.security", request);
  const joinToken = async () => (await secure({ op: "token-create", kind: "join" })).token;
  const entry = await cluster.join(node, { token: await joinToken() });
  const tokenWith = async (name: string, ...rules: string[]) => {
    await secure({ op: "role-put", name, rules: ["call:*", ...rules] });
    return (await secure({ op: "token-create", kind: "client", roles: [name] })).token;
  };
  const full = await tokenWith(
    "full",
    "publish:*",
    "publish:$client.>",
    "subscribe:*",
    "enqueue:*",
    "consume:*",
    "transact",
  );
  const caller = await tokenWith("caller");
  const hears = "subscribe:xatmi.broadcast.";
  const ada = await tokenWith("ada", `${hears}all`, `${hears}user.ada`);
  await startServers(cwd, node, entry);
  for (const name of ["jobs", "events"]) await node.queue(name).create();
  const joined = new Map<string | undefined, string>();
  let listeners = 0;
  node.handle(
    "joined",
    (id: string, { principal }) => void (joined.set(principal, id), listeners++),
  );
  await awaitServices([node, entry], ["joined"]);
  const run = (args: string[], MUSTER_TOKEN = full, env = {}) =>
    outputOf(["./notified", ...args], cwd, {
      ...{ ...FIELD_TABLES, MUSTER_CLUSTERIP: entry.address, MUSTER_TOKEN },
      ...env,
    });

  for (const name of ["priorities", "identifiers", "messages", "events", "ignoring"]) {
    await test.step(name, async () => void await run([name]));
  }
  await test.step("the right to call is no right to send", async () => {
    await run(["forbidden"], caller);
  });
  await test.step("a broadcast reaches the clients that it names, if they may hear it", async () => {
    // It claims a name for which it has no right.
    const impostor = run(["listener", "ada", "teller"], caller);
    await until(() => listeners === 1);
    const [impostorId = ""] = joined.values();
    const others = [
      run(["listener", "ada", "teller"], ada, { XATMI_LMID: "SITE1" }),
      run(["listener", "B. B>", "clerk"], full, { MUSTER_CLUSTERIP: node.address }),
      run(["listener", "", ""]),
    ];
    await until(() => listeners === 4);
    await run(["broadcaster", impostorId]);
    const heard = (await Promise.all([impostor, ...others])).map((words) =>
      words.trim().split(" ").filter((word) => word !== "end").sort().join(" ")
    );
    assertEquals(heard, ["", "ada all site staff teller", "all bob staff", "all nameless program"]);
  });
  await test.step("a client in another language is notified", async () => {
    await using client = await connect({ clusterip: [entry.address], token: caller });
    const told = Promise.withResolvers<Json>();
    await client.onNotify(told.resolve);
    await client.call("TELL", "hello", PATIENT);
    assertEquals(await told.promise, "hello");
  });
}

async function checkFailover(cwd: string): Promise<void> {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  const lost = await cluster.joinKillable(node);
  await startServers(cwd, node, node);
  node.handle("end-member", () => cluster.crash(lost));
  await awaitServices([lost], ["end-member"]);
  await outputOf(["./notified", "failover"], cwd, { MUSTER_CLUSTERIP: lost.address });
}

export async function checkNotifications(cwd: string, test: Deno.TestContext): Promise<void> {
  await shell(
    cwd,
    `buildserver -o notifier -f "$PROGRAMS/notifier.c"
    buildclient -o notified -f -I. -f "$PROGRAMS/notified.c"`,
  );
  await checkSecured(cwd, test);
  await test.step("a client keeps its id when its member is lost", () => checkFailover(cwd));
}
