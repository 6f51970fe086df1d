import { assertEquals, assertMatch } from "@std/assert";
import { startProgram } from "../../../support/cli_harness.ts";
import { buildWithSanitizers } from "../../../support/clients/c_build.ts";
import { testWith } from "../../../clients/conformance.ts";
import { LIBRARY } from "../../../support/clients/language.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { isAlive } from "../../../support/is_alive.ts";
import { LocalCluster } from "../../../support/local_cluster.ts";
import { outputOf } from "../../../support/output_of.ts";
import { until } from "../../../support/polling.ts";
import { ProcessCluster } from "../../../support/process_cluster.ts";
import { connect } from "../../../../lib/mod.ts";
import { checkWakeUps, LIBRARY_CASES, NODE_CASES, type Scene, statsOf } from "./cases.ts";
import { checkOtherUser, checkThreads, MAILBOX_CASES } from "./mailbox_cases.ts";
import { checkSignals } from "./mailbox_signals.ts";
import { type Built, Peer } from "./peers.ts";
import { checkProtocol } from "./protocol_checks.ts";

async function play(
  worker: Built,
  client: Built,
  check: (scene: Scene) => Promise<void>,
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const lines: string[] = [];
  const cluster = stack.use(new LocalCluster());
  const node = await cluster.found({
    secure: true,
    volatileTransactions: true,
    profile: "local",
    onTokens() {},
    onEvent: (event) => void (event.event === "line" && lines.push(event.text)),
  });
  const request = { op: "token-create", kind: "client", roles: ["client"] };
  const { id, token } = await node.call<{ id: string; token: string }>("muster.security", request);
  const access = { MUSTER_CLUSTERIP: node.address, MUSTER_TOKEN: token };
  await check({
    node,
    lines,
    tokenId: id,
    serve: (options) => node.serve("work", { command: [worker.path], env: worker.env, ...options }),
    async join() {
      const request = { op: "token-create", kind: "join" };
      const { token } = await node.call<{ token: string }>("muster.security", request);
      return await cluster.join(node, { token });
    },
    connect: (env) => stack.use(new Peer(client, ["client"], { ...access, ...env })),
  });
}

async function checkLostNode(worker: Built, built: Built): Promise<void> {
  const file = `${worker.path}.json`;
  const work = { command: [worker.path], env: worker.env };
  Deno.writeTextFileSync(file, JSON.stringify({ programs: { work } }));
  await using cluster = new ProcessCluster();
  const node = await cluster.start("ada", undefined, "--services", file);
  await using client = new Peer(built, ["client"], { MUSTER_CLUSTERIP: node.address });
  let pid: unknown;
  const isDirect = async () => typeof (pid = await client.call("pid", 1, 1_000)) === "number";
  await until(isDirect);
  node.signal("SIGSTOP");
  await until(async () => !await isDirect()).finally(() => node.signal("SIGCONT"));
  await until(isDirect);
  await cluster.kill(node);
  await until(() => !isAlive(pid as number));
  assertMatch(`${await client.call("pid", 1, 300)}`, /^[A-Z]/);
}

async function checkIsolated(
  worker: Built,
  built: Built,
  path: "socket" | "mailbox",
): Promise<void> {
  const [app, data] = [`${worker.path}.app`, `${worker.path}.data`];
  // LeakSanitizer cannot trace a process in the sandbox.
  const env = { MUSTER_DIRECT: "always", ASAN_OPTIONS: "detect_leaks=0" };
  const work = { command: ["./worker"], env, minHealthyMs: 0 };
  Deno.mkdirSync(app);
  Deno.copyFileSync(worker.path, `${app}/worker`);
  Deno.writeTextFileSync(
    `${app}/services.json`,
    JSON.stringify({ name: "app", programs: { work } }),
  );
  await using cluster = new ProcessCluster();
  const flags = ["--secure", "--deploys", "--isolate", "--data", data];
  const node = await cluster.start("ada", undefined, ...flags);
  const token = Deno.readTextFileSync(`${data}/admin.token`).trim();
  const args = ["deploy", app, "--clusterip", node.address, "--token", token];
  const deployed = await startProgram(args).done;
  assertEquals(deployed.code, 0, JSON.stringify(deployed));
  const access = { MUSTER_CLUSTERIP: node.address, MUSTER_TOKEN: token };
  await using client = new Peer(built, ["client"], access);
  assertEquals(await client.callDirectly("inside"), "inside");
  await using admin = await connect({ clusterip: [node.address], token });
  await until(async () => ((await statsOf(admin))?.direct?.[path] ?? 0) > 0);
  await cluster.leave(node);
}

async function checkCancellation({ lines, serve, connect }: Scene): Promise<void> {
  await serve();
  const client = connect();
  const reply = client.callDirectly("wait");
  await until(() => lines.includes("waiting"));
  client.child.kill("SIGINT");
  assertEquals(await reply, "CANCELLED unknown");
  await until(() => lines.includes("cancelled"));
}

testWith(["cc", "cJSON", "go"], "clients call workers directly", async (folder, test) => {
  await Promise.all([
    buildWithSanitizers("direct.c", `${folder}/c`, { libraries: ["mailbox_hooks.c"] }),
    buildWithSanitizers("direct.c", `${folder}/threads`, { sanitizers: "thread" }),
    outputOf(
      ["go", "build", "-buildvcs=false", "-race", "-o", `${folder}/go`, "./direct"],
      `${LIBRARY}go`,
    ),
  ]);
  const log = `log_path=${folder}/report`;
  const env = {
    MUSTER_DIRECT: "always",
    ASAN_OPTIONS: log,
    UBSAN_OPTIONS: log,
    TSAN_OPTIONS: log,
    GORACE: `${log} atexit_sleep_ms=0`,
  };
  const [c, go] = [{ path: `${folder}/c`, env }, { path: `${folder}/go`, env }];
  for (const [pair, worker, client] of [["Go to C", c, go], ["C to Go", go, c]] as const) {
    await test.step(pair, async (test) => {
      await checkProtocol(worker, test);
      for (const [name, check] of Object.entries(LIBRARY_CASES)) {
        await test.step(name, () => play(worker, client, check));
      }
    });
  }
  await test.step("C to C, through mailboxes", async (test) => {
    for (const [name, check] of Object.entries({ ...LIBRARY_CASES, ...MAILBOX_CASES })) {
      await test.step(name, () => play(c, c, check));
    }
    await test.step({
      name: "a client of another user shares its mailbox",
      ignore: await outputOf(["id", "-u"], "/") !== "0",
      fn: () => play(c, c, checkOtherUser),
    });
    await checkSignals(c, test);
    const threads = { path: `${folder}/threads`, env };
    await test.step("the thread sanitizer finds no race", () =>
      play(threads, threads, checkThreads));
  });
  for (const [name, check] of Object.entries(NODE_CASES)) {
    await test.step(name, () => play(c, c, check));
  }
  await test.step("a frozen node's tickets end, and a killed one leaves no worker", () =>
    checkLostNode(go, c));
  await test.step("a client wakes for the reply, not when its call is read", () =>
    play(c, { ...c, env: { ...env, MUSTER_MAILBOX: "off" } }, checkWakeUps));
  await test.step("a cancelled context cancels the handler", () => play(c, go, checkCancellation));
  await test.step({
    name: "an isolated worker takes direct calls",
    ...NEEDS_BUBBLEWRAP,
    async fn() {
      await checkIsolated(go, c, "socket");
      await checkIsolated(c, c, "mailbox");
    },
  });
  const reports = [...Deno.readDirSync(folder)].filter(({ name }) => name.startsWith("report"));
  assertEquals(reports.map(({ name }) => Deno.readTextFileSync(`${folder}/${name}`)), []);
});
