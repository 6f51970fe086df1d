/** Enduro/X's server extensions and results, and `XATMI_ADVERTISE`. */
import { assertEquals, assertMatch } from "@std/assert";
import type { Node } from "../../lib/mod.ts";
import { outputOf } from "../support/output_of.ts";
import { until } from "../support/polling.ts";
import { FIELD_TABLES } from "../support/xatmi/programs.ts";
import { shell } from "../support/xatmi/shell.ts";

const ENV = { ...FIELD_TABLES, XATMI_VENDOR: "endurox" };
/** What answers as `DESCRIBE`, `CALLBACKS`, `A` and `B`: a function's name, a count, or nothing. */
const NAMES = {
  "-sA,B:DESCRIBE\t-n B\r\n": /^describe \d describe -$/,
  "-B -S A:spare -sB:A": /^- \d spare spare$/,
  "-N -sDESCRIBE -sA/B:CALLBACKS": /^describe - \d \d$/,
};
const MISTAKES = {
  "-sA:TYPO": "has no service TYPO",
  "-SA": "has no function A",
  "-s -N": "-s lacks a name",
  "A:B": "A:B is not -s",
};

export async function checkExtensions(
  cwd: string,
  node: Node,
  test: Deno.TestContext,
): Promise<void> {
  await shell(cwd, 'buildclient -o extended -f "$PROGRAMS/extended.c"');
  const serve = async (XATMI_ADVERTISE: string) => {
    const name = crypto.randomUUID();
    const env = { ...ENV, NDRX_SVSRVID: "12", XATMI_ADVERTISE };
    const program = await node.serve(name, { command: ["./extended"], cwd, env });
    const logs = () => node.call("muster.serving", { op: "logs", program: name });
    return {
      readyPid: () => program.status().workers.find(({ state }) => state === "ready")?.pid,
      logged: (text: string) => until(async () => JSON.stringify(await logs()).includes(text)),
      [Symbol.asyncDispose]: () => program.stop(),
    };
  };
  await test.step("XATMI_ADVERTISE adds and hides names", async () => {
    for (const [options, expected] of Object.entries(NAMES)) {
      await using server = await serve(options);
      await until(() => server.readyPid() !== undefined);
      const answers = ["DESCRIBE", "CALLBACKS", "A", "B"].map((name) =>
        node.call(name, "").then((reply) => String(reply).split(" ")[0], () => "-")
      );
      assertMatch((await Promise.all(answers)).join(" "), expected);
    }
  });
  await test.step("a mistake in it keeps the server from starting", async () => {
    for (const [options, message] of Object.entries(MISTAKES)) {
      await using server = await serve(options);
      await server.logged(message);
      assertEquals(server.readyPid(), undefined);
    }
  });
  await using server = await serve("");
  const run = (name: string, env = {}) =>
    outputOf(["./extended", name], cwd, { ...ENV, ...env, MUSTER_CLUSTERIP: node.address });
  await test.step("callbacks run on the main thread, when idle and between calls", async () => {
    await server.logged("cleaned up after a callback: it began a transaction");
    await run("callbacks");
  });
  await test.step("another thread answers a request, at most once", async () => {
    await run("delegation");
    await server.logged("dropped a thread's answer");
  });
  await test.step("tppost counts the subscriptions that match", async () => {
    await run("posts");
  });
  await test.step("calls give Enduro/X's results, and userlog writes its daily file", async () => {
    const released = Promise.withResolvers<null>();
    node.handle("stuck", () => released.promise, { concurrency: 1 });
    node.handle("failing", () => Promise.reject(new Error("No")), { transactional: true });
    await run("results", { NDRX_ULOG: cwd }).finally(() => released.resolve(null));
    assertMatch(await shell(cwd, "cat ULOG.*"), /^\d+:\d{8}:\d{6}:extended:100%/);
  });
  await test.step("a callback that fails restarts its server", async () => {
    const first = server.readyPid();
    await node.call("CALLBACKS", "refuse");
    await server.logged("a callback returned an error");
    await until(() => (server.readyPid() ?? first) !== first);
  });
}
