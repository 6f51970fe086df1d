import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { PROXY_WAIT_MS } from "../../../lib/hosting/web/limits.ts";
import { Load } from "../../support/web_load.ts";
import { run } from "../../support/cli_harness.ts";
import { eventually } from "../../support/eventually.ts";
import { freePort } from "../../support/free_ports.ts";
import { inFolder } from "../../support/in_folder.ts";
import { ProcessCluster } from "../../support/process_cluster.ts";
import { ask } from "../../support/web/http_peers.ts";

const ignore = Deno.build.os === "windows";
const SERVER = new URL("web_server.ts", import.meta.url).pathname;
const COMMAND = [Deno.execPath(), "run", "-A", "--quiet", "--no-config", "--no-check", SERVER];
const GROUPED = { group: "one", fenced: true };
const HOSTS = ["a.test", "b.test"];

/** A web program: what it answers, its `http` fields, and its other fields. */
type Site = readonly [
  version: string,
  http?: object,
  fields?: { env?: object; [_: string]: unknown },
];

/** Applies a file under load, checks what each host answers then, and returns the output. */
type Edit = (sites: Record<string, Site>, answers: string, code?: number) => Promise<string>;

/** Runs a node whose programs share one port. */
function withNode(
  first: (cwd: string) => Record<string, Site>,
  work: (edit: Edit, cwd: string) => Promise<void>,
): Promise<void> {
  return inFolder(async (cwd) => {
    const port = freePort();
    const save = (sites: Record<string, Site>) => {
      const programs = Object.entries(sites).map(([name, [VERSION, http, fields]]) => [name, {
        command: COMMAND,
        minHealthyMs: 100,
        ...fields,
        env: { VERSION, ...fields?.env },
        http: { port, ...http },
      }]);
      const file = { programs: Object.fromEntries(programs), groups: { one: { singleton: true } } };
      Deno.writeTextFileSync(`${cwd}/services.json`, JSON.stringify(file));
    };
    save(first(cwd));
    await using cluster = new ProcessCluster();
    const node = await cluster.start("a", undefined, "--services", `${cwd}/services.json`);
    // Web workers would outlive a node that is killed.
    await using _leave = { [Symbol.asyncDispose]: async () => void await cluster.leave(node) };
    await eventually(
      "it serves",
      () => node.events.some(({ event }) => event["change"] === "ready"),
    );
    await work(async (sites, answers, expectedCode = 0) => {
      const loads = HOSTS.map((host) =>
        new Load({ port }, ["GET", "POST"], 0, { host, reconnects: true, timeoutMs: 120_000 })
      );
      try {
        for (const load of loads) await load.progress();
        save(sites);
        const { code, out, err } = await run(["reload", "--config", "--clusterip", node.address]);
        assertEquals(code, expectedCode, out + err);
        if (code !== 0) assertMatch(out + err, /Cannot find module|is locked/);
        for (const load of loads) await load.progress();
        const now = await Promise.all(HOSTS.map((host) => ask(port, "GET /", `Host: ${host}`)));
        assertEquals(now.join(" ").replaceAll("200 ", ""), answers);
        return out + err;
      } finally {
        await Promise.all(loads.map((load) => load.stop()));
        assertEquals(loads.flatMap(({ failures }) => failures.slice(0, 3)), []);
      }
    }, cwd);
  });
}

Deno.test(
  "edits of a services file fail no request",
  { ignore },
  (t) =>
    withNode(() => ({ shop: ["1"] }), async (edit) => {
      const [a, b] = [{ hosts: ["a.test"] }, { hosts: ["b.test"] }];
      await t.step("a program is renamed, at first with a mistake", async () => {
        await edit({ store: ["broken"] }, "1 1", 1);
        await edit({ store: ["2"] }, "2 2");
      });
      await t.step("a new program takes a host name, at first with a mistake", async () => {
        await edit({ store: ["2"], blog: ["broken", b] }, "2 2", 1);
        await edit({ store: ["3", a], blog: ["4", b] }, "3 4");
      });
      await t.step("two programs swap their host names", async () => {
        await edit({ store: ["3", b], blog: ["4", { ...a, trustedProxies: ["::1"] }] }, "4 3");
      });
      await t.step("one is removed, and the other moves into a singleton group", async () => {
        await edit({ store: ["broken", {}, GROUPED] }, "4 3", 1);
        await edit({ store: ["5", {}, GROUPED] }, "5 5");
      });
      await t.step("it moves out of the group", async () => {
        await edit({ store: ["6"] }, "6 6");
      });
    }),
);

Deno.test(
  "a program that locks a file is replaced with stop-first",
  { ignore },
  () =>
    withNode(
      (cwd) => ({ forge: ["1", {}, { env: { LOCK: `${cwd}/lock` } }] }),
      async (edit, cwd) => {
        const env = { LOCK: `${cwd}/lock` };
        const refusal = await edit({ forge: ["2", {}, { env }] }, "1 1", 1);
        assertStringIncludes(refusal, '"replace": "stop-first"');
        const replace = "stop-first";
        await edit({ forge: ["broken", {}, { env, replace }] }, "1 1", 1);
        const startedAt = performance.now();
        const slow = { ...env, START_MS: String(PROXY_WAIT_MS + 500) };
        await edit({ renamed: ["3", {}, { env: slow, replace }] }, "3 3");
        assert(performance.now() - startedAt > PROXY_WAIT_MS);
      },
    ),
);
