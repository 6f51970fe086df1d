/** Changes a site under load, on three real nodes. The first only forwards to the others. */
import { assertEquals, assertMatch, assertNotEquals, assertStringIncludes } from "@std/assert";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import { installedMain } from "../../../../scripts/package/installed.ts";
import { startProgram } from "../../../support/cli_harness.ts";
import { freePort } from "../../../support/free_ports.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { secondsUntil } from "../../../support/polling.ts";
import { ProcessCluster } from "../../../support/process_cluster.ts";
import { Load } from "../../../support/web_load.ts";
import { test } from "../../../support/web/local_proxy.ts";

/** It answers with its process id, once the request's body has ended. It refuses one host name. */
const SERVER = `Deno.serve({ hostname: "127.0.0.1", port: +Deno.env.get("PORT") },
  async (request) => new Response(await request.text() + Deno.pid,
    { status: request.headers.get("host") === "other.example.com" ? 400 : 200 }))`;
const HOST = "shop.example.com";
const NODES = [1, 2, 3];

test("a site's rules change on every member, and its processes stay", () =>
  inFolder(async (folder) => {
    await using cluster = new ProcessCluster(await installedMain());
    const port = freePort();
    const nodePort = freePort();
    const first = { address: `127.0.0.1:${nodePort}` };
    const start = (node: number, ...flags: string[]) => {
      flags.push("--host", `127.0.0.${node}`, "--myport", `${nodePort}`);
      flags.push("--tag", `web=${node > 1}`, "--isolate=false");
      flags.push("--deploys", "--data", `${folder}/n${node}`, "--proxy-listen", "0");
      return cluster.start(`n${node}`, node > 1 ? first : undefined, ...flags);
    };
    const muster = async (words: string, expectedCode = 0) => {
      const token = Deno.readTextFileSync(`${folder}/n1/admin.token`).trim();
      const args = [...words.split(" "), "--clusterip", first.address, "--token", token];
      const { code, out, err } = await startProgram(args).done;
      assertEquals(code, expectedCode, `${words}: ${out}\n${err}`);
      return words.startsWith("token") ? out.trim() : out + err;
    };
    const deploy = (http: object, { queue = "mail", code = 0 } = {}) => {
      const common = { on: { web: "true" }, minHealthyMs: 0, drainTimeoutMs: 1 };
      const site = { port, hosts: [HOST], health: "/", forward: true, shutdownDelayMs: 0, ...http };
      const programs = {
        web: { ...common, command: [Deno.execPath(), "eval", SERVER], http: site },
        worker: { ...common, command: ["sleep", "999"], protocol: "none", env: { QUEUE: queue } },
      };
      const install = `echo >>${folder}/installs`;
      const file = JSON.stringify({ name: "shop", install, programs });
      Deno.writeTextFileSync(`${folder}/shop/services.json`, file);
      return muster(`deploy ${folder}/shop`, code);
    };
    const send = (node: number, host = HOST, method = "GET") =>
      request({ host: `127.0.0.${node}`, port, method, headers: { host }, agent: false });
    const summaryOf = async (sent: ReturnType<typeof send>) => {
      const [response] = await once(sent, "response") as [IncomingMessage];
      await text(response);
      return `${response.statusCode} ${response.headers["x-rules"]}`;
    };
    const answers = (host = HOST, nodes = NODES) =>
      Promise.all(nodes.map((node) => summaryOf(send(node, host).end())));
    const pidsOf = async (program: string) =>
      (await muster("ps")).split("\n").filter((line) => line.includes(`shop/${program}#`))
        .map((line) => /ready +(\d+)/.exec(line)?.[1]).sort();
    const rules = (name: string) => ({ headers: { "X-Rules": name } });

    const founder = await start(1, "--secure");
    const voter = await muster("token create --voter --uses 2");
    await start(2, "--token", voter);
    const third = await start(3, "--token", voter);
    await founder.voters(3);
    Deno.mkdirSync(`${folder}/shop`);
    await deploy(rules("old"));
    await secondsUntil("the site is forwarded", async () => (await answers())[0] === "200 old", 30);
    const [web, worker] = [await pidsOf("web"), await pidsOf("worker")];
    assertEquals(web.length, 2);

    const loads = NODES.map((node) =>
      new Load({ hostname: `127.0.0.${node}`, port }, ["GET", "POST"], 5, { reconnects: true })
    );
    try {
      // These outlast several deploys, and `drainTimeoutMs`.
      const uploads = [1, 2].map((node) => send(node, HOST, "POST"));
      const uploaded = Promise.all(uploads.map(summaryOf));
      for (const upload of uploads) upload.write("begun");
      for (const load of loads) await load.progress();

      const hosts = [HOST, "www.example.com"];
      const changed = await deploy({ ...rules("new"), hosts, compress: true });
      assertStringIncludes(changed, "Not restarted: web, worker");
      assertEquals(await answers("www.example.com"), NODES.map(() => "200 new"));
      assertStringIncludes(await muster("rollback shop"), "Not restarted: web, worker");
      assertEquals(await answers(), NODES.map(() => "200 old"));
      assertEquals(await answers("www.example.com"), NODES.map(() => "404 undefined"));

      assertEquals(await pidsOf("worker"), worker);

      assertMatch(await deploy(rules("new"), { queue: "fax" }), /Not restarted: web\n/);
      assertNotEquals(await pidsOf("worker"), worker);
      for (const upload of uploads) upload.end();
      assertEquals(await uploaded, ["200 old", "200 old"]);
    } finally {
      await Promise.all(loads.map((load) => load.stop()));
    }
    assertEquals(loads.flatMap(({ failures }) => failures), []);

    // Only the third member cannot open the new port, so the others go back.
    using taken = Deno.listen({ hostname: "127.0.0.3", port: 0 });
    const failed = await deploy({ port: taken.addr.port }, { queue: "fax", code: 1 });
    assertMatch(failed, /failed on n3: .*in use by another process/);
    assertEquals(await answers(), NODES.map(() => "200 new"));
    assertEquals(await pidsOf("web"), web);
    assertEquals(Deno.readTextFileSync(`${folder}/installs`), "\n".repeat(NODES.length));

    const refused = await deploy({ hosts: ["other.example.com"] }, { queue: "fax", code: 1 });
    assertMatch(refused, /fails its check with the new settings: .* answered 400/);
    assertEquals(await answers(), NODES.map(() => "200 new"));

    await cluster.leave(third);
    const closed = { allowFrom: ["10.0.0.0/8"] };
    for (const last of ["release 6 is live", "nothing has changed"]) {
      const output = await deploy(closed, { queue: "fax", code: 1 });
      assertStringIncludes(output, "The new access rule does not hold on n3");
      assertStringIncludes(output, last);
    }
    assertEquals(await answers(HOST, [1, 2]), ["403 undefined", "403 undefined"]);
    await start(3);
    const isClosed = () => answers(HOST, [3]).then(([one]) => one === "403 undefined", () => false);
    await secondsUntil("the third member has the rule", isClosed, 60);
    await deploy({ ...closed, compress: true }, { queue: "fax" });
  }));
