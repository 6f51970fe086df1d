/**
 * Tests `basicAuth` on two real nodes. While an operator deploys, changes the password and restarts
 * a node, a client without the password keeps sending requests, and must never get the content.
 */
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { once } from "node:events";
import { request } from "node:http";
import { text } from "node:stream/consumers";
import { installedMain } from "../../../../scripts/package/installed.ts";
import { startProgram } from "../../../support/cli_harness.ts";
import { freePort } from "../../../support/free_ports.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { secondsUntil } from "../../../support/polling.ts";
import { ProcessCluster } from "../../../support/process_cluster.ts";
import { test } from "../../../support/web/local_proxy.ts";

/** A server that responds "hidden", followed by any password that has leaked to it. */
const SERVER = `Deno.serve({ hostname: "127.0.0.1", port: +Deno.env.get("PORT") }, ({ headers }) =>
  new Response("hidden" + (headers.get("authorization") ?? Deno.env.get("TESTERS") ?? "")))`;
/** Each path on each node. Node N listens on 127.0.0.N, and node 1 only forwards to node 2. */
const URLS = [1, 2].flatMap((node) =>
  ["/api", "/", "/assets/old.js"].map((path) => ({ node, path }))
);

test("a site needs its password through a deploy, a new password and a restart", () =>
  inFolder(async (folder) => {
    await using cluster = new ProcessCluster(await installedMain());
    const port = freePort();
    const nodePort = freePort();
    const first = { address: `127.0.0.1:${nodePort}` };
    const start = (node: number, ...flags: string[]) => {
      flags.push(
        "--host",
        `127.0.0.${node}`,
        "--myport",
        `${nodePort}`,
        "--tag",
        `web=${node > 1}`,
      );
      flags.push("--deploys", "--data", `${folder}/n${node}`, "--proxy-listen", "0");
      return cluster.start(`n${node}`, node > 1 ? first : undefined, ...flags);
    };
    const muster = async (words: string, input = "") => {
      const token = Deno.readTextFileSync(`${folder}/n1/admin.token`).trim();
      const args = [...words.split(" "), "--clusterip", first.address, "--token", token];
      const { code, out, err } = await startProgram(args, { input }).done;
      assertEquals(code, 0, `${words}: ${out}\n${err}`);
      return words.startsWith("token") ? out.trim() : out + err;
    };
    const deploy = (api: object = {}) => {
      const common = { port, forward: true, shutdownDelayMs: 0, basicAuth: "TESTERS" };
      const on = { web: "true" };
      const command = [Deno.execPath(), "eval", SERVER];
      const programs = {
        api: { command, on, minHealthyMs: 0, http: { ...common, path: "/api", ...api } },
        site: { static: "dist", on, http: { ...common, assets: { "/assets/": "dist/assets" } } },
      };
      const file = JSON.stringify({ name: "shop", secrets: "*", programs });
      Deno.writeTextFileSync(`${folder}/shop/services.json`, file);
      return muster(`deploy ${folder}/shop`);
    };
    const get = async ({ node, path }: { node: number; path: string }, auth?: string) => {
      const sent = request({ host: `127.0.0.${node}`, port, path, auth, agent: false }).end();
      const [response] = await once(sent, "response");
      return `${response.statusCode} ${await text(response)}`;
    };
    const answers = (auth?: string) => Promise.all(URLS.map((url) => get(url, auth).catch(String)));
    const untilAdmitted = (auth: string) => {
      const isAdmitted = async () => (await answers(auth)).every((each) => each === "200 hidden");
      return secondsUntil(`${auth} is admitted`, isAdmitted, 60);
    };

    await start(1, "--secure");
    const second = await start(2, "--token", await muster("token create --voter"));
    const dist = `${folder}/shop/dist`;
    Deno.mkdirSync(`${dist}/assets`, { recursive: true });
    Deno.writeTextFileSync(`${dist}/index.html`, "hidden");
    Deno.writeTextFileSync(`${dist}/assets/old.js`, "hidden");
    await assertRejects(() => deploy(), Error, "run muster secret set shop TESTERS");
    await muster("secret set shop TESTERS", 'ada:first\n{"bob":"pasted"}\n');

    let isDone = false;
    const anonymousResponses = new Set<string>();
    const requestAnonymously = async () => {
      while (!isDone) {
        for (const url of URLS) anonymousResponses.add(await get(url).catch(String));
      }
    };
    const operate = async () => {
      // `secrets: "*"` does not give TESTERS to the programs, but the deploy must not report that.
      assert(!(await deploy()).includes("leaves out"));
      // From now on, `old.js` is served from the previous release, and must stay protected.
      Deno.renameSync(`${dist}/assets/old.js`, `${dist}/assets/new.js`);
      assertStringIncludes(await deploy(), "TESTERS looks like JSON");
      const again = await muster("secret set shop TESTERS", 'ada:first\n{"bob":"pasted"}');
      assertStringIncludes(again, "TESTERS looks like JSON");
      const malformed = () => muster("secret set shop TESTERS", "password");
      await assertRejects(malformed, Error, "line 1 is not of the form user:password");
      await untilAdmitted("ada:first");
      await muster("secret set shop TESTERS", "ada:second");
      for (const each of await answers("ada:first")) assertStringIncludes(each, "401 ");
      await cluster.leave(second);
      await start(2);
      await untilAdmitted("ada:second");
    };
    await Promise.all([requestAnonymously(), operate().finally(() => isDone = true)]);
    assertStringIncludes([...anonymousResponses].join(), "401 ");
    assertEquals([...anonymousResponses].filter((each) => each.includes("hidden")), []);

    await assertRejects(() => deploy({ basicAuth: undefined }), Error, "shop/api would be public");
    const plan = await deploy({ basicAuth: undefined, public: true });
    assertStringIncludes(plan, "shop/api no longer asks for a password");
    await deploy();
    await assertRejects(() => muster("rollback shop"), Error, "shop/api would become public");
  }));
