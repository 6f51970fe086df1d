/** The steps of `installed_slow_test.ts` in which accepted work must run, whatever its caller does. */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import type { Json, ProgramOptions } from "../../lib/mod.ts";
import { tokenFor } from "../clients/secured_node.ts";
import { failureOf, LocalCluster } from "../support/local_cluster.ts";
import { outputOf } from "../support/output_of.ts";
import { until } from "../support/polling.ts";

const PATIENT = { timeoutMs: 30_000 };

/** Runs the programs in `cwd`: those in C on two members, or those in Go on one secured member. */
export async function checkAcceptedWork(
  cwd: string,
  test: Deno.TestContext,
  language: "C" | "Go",
): Promise<void> {
  await using cluster = new LocalCluster();
  const isC = language === "C";
  const node =
    await (isC
      ? cluster.found()
      : cluster.found({ secure: true, profile: "local", onTokens() {} }));
  const entry = isC ? await cluster.join(node) : node;
  const env = { MUSTER_CLUSTERIP: entry.address, MUSTER_TOKEN: isC ? "" : await tokenFor(node) };
  const run = (...args: string[]) =>
    outputOf(isC ? ["./caller", ...args] : ["./interop", ...args, "caller"], cwd, env);

  const noted: Json[] = [];
  let entered = 0;
  let gate = Promise.withResolvers<void>();
  node.handle("gate", () => (entered++, gate.promise));
  node.handle("note", (body) => void noted.push(body));
  const command = isC ? ["./worker"] : ["./interop", "worker"];
  const serve = async (options: Partial<ProgramOptions> = {}) => {
    const env = { XATMI_SERVICE_TIMEOUT: "600" };
    const usual = { command, cwd, env, services: ["CREDIT"], queue: 8, hungAfterMs: 1 };
    const program = await node.serve(crypto.randomUUID(), { ...usual, ...options });
    await until(() => entry.call("CREDIT", "ready").then(() => true, () => false));
    return program;
  };
  const step = (name: string, check: () => Promise<void>) =>
    test.step(name, async () => {
      [noted.length, entered, gate] = [0, 0, Promise.withResolvers()];
      await check().finally(gate.resolve);
    });
  const countOf = (text: string) => noted.filter((each) => each === text).length;
  /** Occupies the server until the gate opens. */
  const block = async () => {
    entry.call("TRANSFER", "blocker", PATIENT).catch(() => {});
    await until(() => entered > 0);
  };
  for (const MUSTER_DIRECT of isC ? ["off", "always"] : []) {
    await step(`tpcall overtakes no tpacall, with MUSTER_DIRECT=${MUSTER_DIRECT}`, async () => {
      const server = await serve({ env: { MUSTER_DIRECT } });
      noted.length = 0;
      const local = { MUSTER_CLUSTERIP: node.address, MUSTER_DIRECT };
      await outputOf(["./caller", "order", "CREDIT", ""], cwd, local).finally(() => server.stop());
      assertEquals(noted, Array.from({ length: 300 }, (_, at) => `${at}`));
    });
  }
  let program = await serve();

  await step("every TPNOREPLY call of clients that exit at once runs once", async () => {
    await Promise.all(Array.from({ length: 6 }, (_, i) => run("flood", "CREDIT", `client ${i}`)));
    await until(() => noted.length >= 600);
    assertEquals([noted.length, new Set(noted).size], [600, 600]);
  });
  await step("at a full queue, a TPNOREPLY call fails as its flags say", async () => {
    await block();
    const accepted = Number(await run("fill", "CREDIT", "filled"));
    assert(accepted >= 8, `${accepted} calls were accepted`);
    gate.resolve();
    await until(() => countOf("filled") >= accepted);
  });
  await step("tpcancel and tpterm discard only the reply", async () => {
    await block();
    await run("cancel", "CREDIT", "cancelled");
    await run("leave", "CREDIT", "left");
    gate.resolve();
    await until(() => countOf("cancelled") === 20 && countOf("left") === 20);
  });
  for (const service of ["TRANSFER", "PASS"]) {
    await step(`${service} finishes after its caller's timeout`, async () => {
      // On a busy machine, a call may time out before it starts.
      await until(async () => (await run("timeout", service, "late"), entered > 0));
      gate.resolve();
      await until(() => countOf("late") === entered);
    });
    await step(`${service} finishes after a JSON caller has cancelled`, async () => {
      const caller = new AbortController();
      const call = node.call(service, "alone", { ...PATIENT, signal: caller.signal });
      await until(() => entered > 0);
      caller.abort();
      assertEquals((await failureOf(call)).code, "CANCELLED");
      gate.resolve();
      await until(() => countOf("alone") === 1);
    });
  }
  await step("a cycle of forwards ends", async () => {
    node.handle("back", (body, context) => context.forward("LOOP", body));
    for (const next of ["LOOP", "back"]) {
      const { message } = await failureOf(entry.call("LOOP", next, PATIENT));
      assertStringIncludes(message, "the limit is 8 forwards");
    }
    assertEquals(program.status().workers.map(({ restarts }) => restarts), [0]);
  });
  await step("queued TPNOREPLY calls wait while their server is replaced", async () => {
    await block();
    const accepted = Number(await run("fill", "CREDIT", "kept"));
    const stopped = program.stop();
    gate.resolve();
    await stopped;
    program = await serve({ env: { XATMI_SERVICE_TIMEOUT: "1" } });
    await until(() => countOf("kept") >= accepted);
  });
  await step("XATMI_SERVICE_TIMEOUT ends a stuck server", async () => {
    node.call("TRANSFER", "stuck", { timeoutMs: 1_000 }).catch(() => {});
    await until(() => program.status().workers.some(({ restarts }) => restarts > 0));
    await program.stop();
  });
  await step("so does a configured hungAfterMs alone", async () => {
    program = await serve({ env: {} });
    node.call("TRANSFER", "stuck", { timeoutMs: 1_000 }).catch(() => {});
    await until(() => program.status().workers.some(({ restarts }) => restarts > 0));
    await program.stop();
  });
  await step("tpsvrdone has stopTimeoutMs", async () => {
    const DONE_FILE = `${cwd}/done-${language}`;
    await (await serve({ env: { DONE_FILE }, stopTimeoutMs: 30_000 })).stop();
    assert(Deno.statSync(DONE_FILE).isFile);
  });
}
