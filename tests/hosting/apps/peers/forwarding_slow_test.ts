import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { once } from "node:events";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { installedMain } from "../../../../scripts/package/installed.ts";
import { startProgram } from "../../../support/cli_harness.ts";
import { freePort } from "../../../support/free_ports.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { secondsUntil } from "../../../support/polling.ts";
import { ProcessCluster, type ProcessNode } from "../../../support/process_cluster.ts";
import { ask, writeCertificate } from "../../../support/web/http_peers.ts";
import { test } from "../../../support/web/local_proxy.ts";

/** Answers with its release and the request's body. */
const SERVER = `Deno.serve({ hostname: "127.0.0.1", port: +Deno.env.get("PORT") },
  async (request) => new Response(Deno.env.get("MUSTER_RELEASE") + await request.text()))`;
/** The member `nN` has the address 127.0.0.N. The first runs no copy. */
const MEMBERS = [1, 2, 3];

test("forwarders fail no request in a deploy, a rollback, a drain or a restart", () =>
  inFolder(async (folder) => {
    await using cluster = new ProcessCluster(await installedMain());
    const [port, nodePort] = [freePort(), freePort()];
    const first = { address: `127.0.0.1:${nodePort}` };
    const nodes = new Map<number, ProcessNode>();
    const start = async (at: number, ...flags: string[]) => {
      flags.push("--host", `127.0.0.${at}`, "--myport", `${nodePort}`, "--tag", `web=${at > 1}`);
      flags.push("--deploys", "--data", `${folder}/n${at}`, "--proxy-listen", "0");
      nodes.set(at, await cluster.start(`n${at}`, at > 1 ? first : undefined, ...flags));
    };
    const muster = async (words: string, input = "") => {
      const token = Deno.readTextFileSync(`${folder}/n1/admin.token`).trim();
      const args = [...words.split(" "), "--clusterip", first.address, "--token", token];
      const { code, out, err } = await startProgram(args, { input }).done;
      assertEquals(code, 0, `${words}: ${out}\n${err}`);
      return words.startsWith("token") ? out.trim() : out + err;
    };
    const deploy = (name: string, replicas: number, own: object = {}, flags = "") => {
      const tls = { certSecret: "CERT", keySecret: "KEY" };
      const http = { port, hosts: ["shop.test"], tls, forward: true, shutdownDelayMs: 0, ...own };
      const command = [Deno.execPath(), "eval", SERVER];
      const programs = {
        [name]: { command, http, replicas, on: { web: "true" }, minHealthyMs: 0 },
      };
      Deno.writeTextFileSync(
        `${folder}/shop/services.json`,
        JSON.stringify({ name: "shop", programs }),
      );
      return muster(`deploy ${folder}/shop${flags}`);
    };
    const post = async (at: number, path = "/") => {
      const site = { servername: "shop.test", headers: { host: "shop.test" }, agent: false };
      const target = { host: `127.0.0.${at}`, port, path, rejectUnauthorized: false };
      const [response] = await once(
        request({ ...site, ...target, method: "POST" }).end("!"),
        "response",
      );
      return `${response.statusCode} ${await text(response)}`.trim();
    };
    const underLoad = async (members: number[], release: number, work: () => Promise<unknown>) => {
      let isDone = false;
      const failures: string[] = [];
      const clients = members.map(async (at) => {
        while (!isDone && failures.length === 0) {
          const answer = await post(at).catch(String);
          if (!/^200 \d!$/.test(answer)) failures.push(`n${at}: ${answer}`);
        }
      });
      await Promise.all([work().finally(() => isDone = true), ...clients]);
      assertEquals(failures, []);
      for (const at of MEMBERS) assertEquals(await post(at), `200 ${release}!`);
    };

    await start(1, "--secure");
    const token = await muster("token create --voter --uses 2");
    await Promise.all([2, 3].map((at) => start(at, "--token", token)));
    await nodes.get(1)?.voters(3);
    Deno.mkdirSync(`${folder}/shop`);
    await writeCertificate(folder, "site", "shop.test");
    await muster("secret set shop CERT", Deno.readTextFileSync(`${folder}/site.crt`));
    await muster("secret set shop KEY", Deno.readTextFileSync(`${folder}/site.key`));
    assertStringIncludes(
      await deploy("web", 1, { forward: undefined }, " --dry-run"),
      'add "forward": true',
    );
    await deploy("web", 1);
    await underLoad(MEMBERS, 2, () => deploy("renamed", 2));
    await underLoad([1, 2], 2, async () => {
      await cluster.leave(nodes.get(3) as ProcessNode);
      await start(3);
      await secondsUntil("n3 serves", () => post(3).then(() => true, () => false), 30);
    });
    await underLoad(MEMBERS, 1, async () => {
      await muster("rollback shop");
      await muster("drain n2");
      await muster("drain n2 --undo");
      await muster("drain n3");
      using taken = Deno.listen({ hostname: "127.0.0.1", port: 0 });
      await assertRejects(() => deploy("web", 1, { port: taken.addr.port }), Error, "is in use");
    });
    assertEquals(await post(1, "/.muster/up"), "200 Ready");
    assertEquals(await post(3, "/.muster/up"), "503 The node is drained");
    assert((await muster("call n1 muster.metrics {}")).includes("muster_http_forwarded_total"));
    await muster("undeploy shop");
    await secondsUntil("the port closes", () => post(1).then(() => false, () => true), 30);
  }));

test("a drained member serves until load balancers have noticed", () =>
  inFolder(async (folder) => {
    await using cluster = new ProcessCluster(await installedMain());
    const flags = (at: number) => ["--host", `127.0.0.${at}`, "--data", `${folder}/n${at}`];
    const first = await cluster.start("n1", undefined, ...flags(1), "--deploys");
    await cluster.start("n2", first, ...flags(2), "--deploys");
    const muster = async (...words: string[]) => {
      const { code, out, err } = await startProgram([...words, "--clusterip", first.address]).done;
      assertEquals(code, 0, `${out}\n${err}`);
      return out;
    };
    const port = freePort();
    const deploy = (shutdownDelayMs: number) => {
      const command = [Deno.execPath(), "eval", SERVER];
      const web = { command, http: { port, shutdownDelayMs }, minHealthyMs: 0 };
      const file = JSON.stringify({ name: "shop", programs: { web } });
      Deno.writeTextFileSync(`${folder}/shop/services.json`, file);
      return muster("deploy", `${folder}/shop`);
    };
    const passes = (request: string) =>
      ask(port, request).then((answer) => answer.startsWith("200"), () => false);
    Deno.mkdirSync(`${folder}/shop`);
    await deploy(60_000);
    let upAt = performance.now();
    assert(await passes("GET /.muster/up"));
    let hasStopped = false;
    const visiting = (async () => {
      while (await passes("GET /")) {
        const now = performance.now();
        if (await passes("GET /.muster/up")) upAt = now;
        await delay(10);
      }
      hasStopped = true;
      return performance.now() - upAt;
    })();

    const keeping = JSON.stringify({ op: "drain", node: "n1", keepSites: true });
    const hasEnded = async () => {
      const { moving, stuck } = JSON.parse(await muster("call", "n1", "muster.apps", keeping));
      return moving.length + stuck.length === 0;
    };
    await secondsUntil("a drain that keeps the site has ended", hasEnded, 30);
    assert(await passes("GET /"));

    const drain = JSON.stringify({ op: "drain", node: "n1" });
    const isStopping = async () =>
      (await muster("call", "n1", "muster.apps", drain)).includes("stopping");
    await secondsUntil("n1 is to stop the site", isStopping, 30);
    await muster("drain", "n1", "--undo");
    await deploy(2_000);
    assert(!hasStopped, "A drain that was undone in time stopped the site");

    await muster("drain", "n1");
    const servedMs = await visiting;
    assert(servedMs >= 2_000, `It served for ${servedMs} ms`);
  }));
