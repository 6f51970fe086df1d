import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { X509Certificate } from "node:crypto";
import { newAuthority, newKeyPair, signMember } from "../../lib/base/io/tls/authority.ts";
import { pinOf, publicKeyOf } from "../../lib/base/io/tls/public_key.ts";
import type { Json, JsonObject, Node } from "../../lib/mod.ts";
import { handleAll } from "../base/streams/stream_cases.ts";
import { codeOf, failureOf, LocalCluster } from "../support/local_cluster.ts";
import { buildWithSanitizers } from "../support/clients/c_build.ts";
import { outputOf } from "../support/output_of.ts";
import { until } from "../support/polling.ts";
import { C_CASES, hold, type Run } from "./c_client_cases.ts";
import { CLIENT_CASES, FAILOVER_CASES } from "./client_cases.ts";
import { ClientProgram } from "../support/clients/client_program.ts";
import { testWith } from "./conformance.ts";
import { CONNECTION_CASES } from "./connection_cases.ts";
import { EVENT_CASES, QUEUED_EVENT_CASES } from "./event_cases.ts";
import { HungMember } from "./hung_member.ts";
import { LIBRARY_CASES } from "./library_cases.ts";
import { lossyProxy } from "./lossy_proxy.ts";
import { tokenFor } from "./secured_node.ts";
import { WELCOME } from "./watched_member.ts";

/** The shared cases that need U+0000, or offers, watches, keys or locks, which C does not have. */
const LACKS = /whatever text|offers|shared state|numbered|the members|watches/;
const LIBRARY_HAS = /^calls return|^a silent member|^a token reaches|^MUSTER_TIMEOUT/;
const SANITIZERS = Deno.env.get("MUSTER_TEST_SANITIZERS");

testWith(["cc", "cJSON"], "the C library's parsers hold their properties", async (folder) => {
  await buildWithSanitizers("parsers.c", `${folder}/parsers`);
  assertStringIncludes(await outputOf(["./parsers"], folder), "held");
});

testWith(["cc", "cJSON"], "a C client conforms under sanitizers", async (folder, test) => {
  await buildWithSanitizers("driver.c", `${folder}/driver`, { sanitizers: SANITIZERS });
  const log = `log_path=${folder}/report`;
  const env = { ASAN_OPTIONS: log, UBSAN_OPTIONS: log, TSAN_OPTIONS: log };
  const language = { name: "C", interpreter: "cc", worker: [], client: [`${folder}/driver`], env };
  const start = (addresses: string[], more = {}) =>
    new ClientProgram({ ...language, env: { ...env, ...more } }, addresses);
  const runAll = async (where: string, run: Run, node: Node) => {
    for (const [name, check] of Object.entries(C_CASES)) {
      await test.step(`${where}: ${name}`, () => check(run, node));
    }
  };
  {
    await using cluster = new LocalCluster();
    const node = await cluster.found({ volatileTransactions: true });
    const secured = await cluster.found({
      volatileTransactions: true,
      secure: true,
      profile: "local",
      onTokens() {},
    });
    [node, secured].forEach(handleAll);
    await using client = start([node.address]);
    for (const [name, check] of Object.entries(CLIENT_CASES)) {
      if (!LACKS.test(name)) await test.step(name, () => check(client, node));
    }
    for (const [name, check] of Object.entries(FAILOVER_CASES)) {
      if (!LACKS.test(name)) await test.step(name, () => check(language));
    }
    for (const [name, check] of Object.entries(LIBRARY_CASES)) {
      if (LIBRARY_HAS.test(name)) await test.step(name, () => check({ node, client, start }));
    }
    for (const [name, check] of Object.entries(CONNECTION_CASES)) {
      await test.step(name, () => check({ node, client, start }));
    }
    for (const [name, check] of Object.entries({ ...EVENT_CASES, ...QUEUED_EVENT_CASES })) {
      await test.step(name, () => check({ node, client, start }));
    }
    await runAll("plain", client.do.bind(client), node);
    const token = await tokenFor(secured, "admin");
    await using admin = start([secured.address], { MUSTER_TOKEN: token });
    await runAll("secured", admin.do.bind(admin), secured);

    const command = [`${folder}/driver`, "--worker"];
    await node.serve("do", { command, env: { ...env, ADVERTISE: "early" }, concurrency: 4 });
    const inWorker: Run = (what, given = [], options = {}) =>
      node.call("do", { do: what, arguments: given, options }, { timeoutMs: 30_000 });
    await runAll("in a worker", inWorker, node);

    await test.step("a participant cannot enqueue outside its transaction by accident", async () => {
      const tx = await client.do("begin");
      const body = { do: "enqueue", arguments: ["any", 1], options: { nested: true } };
      await node.queue("any").create();
      await client.call("do", body, { tx });
      await client.do("abort", [tx]);
      assertEquals((await node.queue("any").show()).counts.ready, 0);
    });

    await test.step("a worker advertises and withdraws, also before it is ready", async () => {
      const pid = await inWorker("pid");
      await inWorker("advertise", ["late"]);
      assertEquals([await node.call("early"), await node.call("late")], [pid, pid]);
      await inWorker("withdraw", ["late"]);
      assertEquals(node.members[0]?.services.includes("late"), false);
      assertEquals(await codeOf(inWorker("withdraw", ["late"])), "UNKNOWN_SERVICE");
      assertEquals(await codeOf(inWorker("advertise", ["mirror"])), "BAD_REQUEST");
      assertEquals(await codeOf(client.do("advertise", ["late"])), "BAD_REQUEST");
    });

    await test.step("a worker that stops itself answers first, and is replaced", async () => {
      const pid = await inWorker("pid");
      // More than its concurrency, so that some are still queued when it stops.
      const [stopped, ...pids] = await Promise.all(
        ["stop", ...Array(12).fill("pid")].map((what) => inWorker(what)),
      );
      assertEquals([stopped, pids.filter(Number.isInteger).length], [null, 12]);
      assertEquals(await inWorker("pid") === pid, false);
    });

    await test.step("a child of fork cannot disturb its parent's connection", async () => {
      await using parent = start([node.address]);
      assertEquals([await parent.do("fork"), await parent.call("echo", 1)], [0, 1]);
    });

    await test.step("an exit handler can still use TLS", async () => {
      let calls = 0;
      secured.handle("last", () => ++calls);
      const more = { MUSTER_CLUSTERIP: secured.address, MUSTER_TOKEN: token, AT_EXIT: "last" };
      {
        await using program = start([], more);
        await program.call("echo");
      }
      assertEquals(calls, 1);
    });

    await test.step("only a member's certificate gets the token", async () => {
      const times = { notBefore: Date.now() - 60_000, notAfter: Date.now() + 3_600_000 };
      const [ca, other] = [newAuthority("ca", times), newAuthority("ca", times)];
      const keys = newKeyPair();
      const sign = (by: typeof ca, uri = "muster://c/node/n") =>
        signMember(by, uri, keys.publicKey, times);
      const member = { certificate: sign(ca), privateKey: keys.privateKey };
      const pin = pinOf(publicKeyOf(new X509Certificate(ca.certificate)));
      for (
        const [chain, kind, expected] of [
          [[sign(ca)], "c", ["NO_CLUSTER", true]],
          [[sign(ca)], "a", ["FORBIDDEN", false]],
          [[sign(other)], "c", ["WRONG_AUTHORITY", false]],
          [[sign(member, "muster://c/voter/n"), member.certificate], "a", [
            "WRONG_AUTHORITY",
            false,
          ]],
          [[sign(ca, "https://c/node/n")], "c", ["IDENTITY_MISMATCH", false]],
        ] as const
      ) {
        const cert = [...chain, ca.certificate].join("\n");
        using server = Deno.listenTls({
          hostname: "127.0.0.1",
          port: 0,
          cert,
          key: keys.privateKey,
        });
        const MUSTER_TOKEN = `muster-1-${pin}-${kind}${"1".repeat(10)}-${"2".repeat(40)}`;
        await using program = start([`127.0.0.1:${server.addr.port}`], { MUSTER_TOKEN });
        const code = codeOf(program.call("echo"));
        const connection = await server.accept();
        const bytes = await connection.read(new Uint8Array(1_024)).catch(() => null);
        connection.close();
        assertEquals([await code, bytes !== null], [...expected]);
      }
    });

    await test.step("closing waits for a detached call", async () => {
      using held = hold(node);
      const leaving = start([node.address]);
      await leaving.do("detach", [await leaving.do("start", ["held", null])]);
      const closed = leaving[Symbol.asyncDispose]();
      await held.called.promise;
      await client.do("pipeline", [200, 1]);
      held.answer.resolve("answered");
      assertEquals(await Promise.race([held.told.promise, closed.then(() => "closed")]), "closed");
    });

    await test.step("closing gives up the events of a refused request", async () => {
      let isRefused = false;
      let repeats = 0;
      await using proxy = await lossyProxy(node.address, ({ service, body }) => {
        if (service !== "muster.publish") return;
        if ((body as { events: Json[] }).events.length > 1) isRefused = true;
        else if (isRefused && ++repeats < 8) proxy.silence();
      });
      proxy.hideMembers();
      await using leaving = start([proxy.address]);
      const events = Array.from({ length: 500 }, () => ["a..b", null]);
      await assertRejects(() => leaving.do("publish-queued", [events, "close"]), Error, "ended");
      assert(repeats > 0 && repeats < 8, `${repeats} were sent again`);
    });

    await test.step("lost answers repeat no effect, and a subscription moves", async () => {
      await using proxy = await lossyProxy(node.address);
      await using lossy = start([proxy.address]);
      const subscription = await lossy.do("subscribe", ["moved"]);
      await lossy.do("queue", [{ op: "create", queue: "lossy" }]);
      void proxy.dropNext('"duplicate"');
      await lossy.do("enqueue", ["lossy", 1]);
      const tx = await lossy.do("begin");
      void proxy.dropNext('"attempt"');
      await lossy.do("done", [tx, await lossy.do("dequeue", ["lossy", -1])]);
      void proxy.dropNext('"committed"');
      await lossy.do("commit", [tx]);
      assertEquals(await lossy.do("dequeue", ["lossy", 0]), null);
      assertEquals(await lossy.do("next", [subscription, -1]), { lost: -1 });
      await node.publish("moved", 1);
      assertEquals(await lossy.do("next", [subscription, -1]), { topic: "moved", body: 1 });
    });

    await test.step("a request with a short timeout does not retire the connection", async () => {
      await using hung = new HungMember({ ...WELCOME, cluster: node.cluster });
      await using hasty = start([hung.address, node.address]);
      for (let count = 0; count < 2; count++) {
        assertEquals(await codeOf(hasty.do("enqueue", ["none", 1], { timeoutMs: 10 })), "TIMEOUT");
      }
      // Timeouts that add up still leave a member that answers nothing.
      await until(async () =>
        await codeOf(hasty.do("enqueue", ["none", 1], { timeoutMs: 300 })) !== "TIMEOUT"
      );
    });

    await test.step("a commit that nobody confirms is unknown", async () => {
      const token = await tokenFor(secured, "admin");
      await using revoked = start([secured.address], { MUSTER_TOKEN: token });
      const tx = await revoked.do("begin");
      await secured.call("muster.security", { op: "token-revoke", id: token.split("-")[3] });
      await until(async () => await revoked.call("echo").catch(() => "refused") === "refused");
      const { code, details } = await failureOf(revoked.do("commit", [tx]));
      assertEquals([code, details?.["outcome"]], ["TX_UNKNOWN", "unknown"]);
    });

    await test.step("a token alone is enough, also after a CA rotation", async () => {
      const use = async (more: Record<string, string>) => {
        await using program = start([], { MUSTER_CLUSTERIP: secured.address, ...more });
        return await program.call("echo", "in").catch((error) => error.code as Json);
      };
      await Deno.writeTextFile(`${folder}/token`, `${token}\r\n`);
      const logins = { contexts: { prod: { addresses: [secured.address], token } } };
      await Deno.writeTextFile(`${folder}/muster.contexts.json`, JSON.stringify(logins));
      assertEquals(await use({ MUSTER_TOKEN: `@${folder}/token` }), "in");
      const login = { MUSTER_CLUSTERIP: "", MUSTER_CONTEXT: "prod", XDG_CONFIG_HOME: folder };
      assertEquals(await use(login), "in");
      assertEquals(await use({ ...login, MUSTER_TOKEN: token }), "in");
      assertEquals(await use({}), "SECURED");
      assertEquals(
        await use({ MUSTER_CLUSTERIP: node.address, MUSTER_TOKEN: token }),
        "NOT_SECURED",
      );
      const wrongPin = token.replace(/[0-9a-f]{64}/, "0".repeat(64));
      assertEquals(await use({ MUSTER_TOKEN: wrongPin }), "WRONG_AUTHORITY");
      const wrongSecret = token.replace(/[0-9a-f]{40}$/, "5".repeat(40));
      assertEquals(await use({ MUSTER_TOKEN: wrongSecret }), "TOKEN_INVALID");
      await secured.call("muster.security", { op: "ca-rotate", overMs: 0, isStolen: false });
      await until(async () => {
        const status = await secured.call("muster.security", { op: "ca-status" }) as JsonObject;
        return (status["authorities"] as Json[]).length === 1;
      });
      for (const MUSTER_TOKEN of [token, await tokenFor(secured)]) {
        assertEquals(await use({ MUSTER_TOKEN }), "in");
      }
    });

    await test.step("bad settings are explained, without their secrets", async () => {
      for (
        const [more, expected] of [
          [{ MUSTER_TIMEOUT: "5" }, "MUSTER_TIMEOUT"],
          [{ MUSTER_TOKEN: token.slice(0, -1) }, "Invalid token"],
          [{ MUSTER_TOKEN: token.replace(/-a(?=.{51}$)/, "-j") }, "for joining"],
          [{ MUSTER_TOKEN: `@${folder}/missing` }, "Cannot read"],
          [{ MUSTER_CLUSTERIP: token }, "not a URL or token"],
          [{ MUSTER_CLUSTERIP: `${node.address}0000` }, "Invalid address"],
          [{ MUSTER_CONTEXT: "other", XDG_CONFIG_HOME: folder }, "no login"],
        ] as const
      ) {
        await using program = start([], { MUSTER_CLUSTERIP: node.address, ...more });
        const { message } = await failureOf(program.call("echo"));
        assertStringIncludes(message, expected);
        assertEquals(message.includes(token.slice(-40, -1)), false);
      }
    });
  }
  const reports = [...Deno.readDirSync(folder)].filter(({ name }) => name.startsWith("report"));
  assertEquals(reports.map(({ name }) => Deno.readTextFileSync(`${folder}/${name}`)), []);
});
