/**
 * Follows host names between two real, unprivileged members: the voter ada runs the servers, and
 * the `--join` machine bob runs their client. Each step builds on the one before it.
 */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { secondsUntil } from "../../../support/polling.ts";
import { childrenOf } from "../../../support/process_use.ts";
import { freePort } from "../../../support/free_ports.ts";
import { busyboxLayer, hasCommands, layer, ociArchive } from "../../../support/images.ts";
import { Host } from "../host.ts";
import { giveOwnTun, NEEDS_OWN_TUN } from "./own_tun.ts";

const NEEDS = {
  ignore: NEEDS_OWN_TUN.ignore || !hasCommands("nft"),
  timeout: 400_000,
};

/** A web server that replies with its host name, and at `/cgi-bin/get?URL` with that page. */
function serverArchive(): Uint8Array {
  const header = "#!/bin/sh\nprintf 'Content-Type: text/plain\\r\\n\\r\\n'";
  const files = layer([
    { path: "www/cgi-bin/index.cgi", contents: `${header}; hostname` },
    { path: "www/cgi-bin/get", contents: `${header}; wget -qO- "$QUERY_STRING" 2>&1` },
  ]);
  const config = { Cmd: ["httpd", "-f", "-h", "/www"] };
  return ociArchive({ layers: [busyboxLayer(), files], config });
}

Deno.test(
  "names lead to a project's programs on any member",
  NEEDS,
  (t) =>
    Host.with(async (host) => {
      const { cluster, folder } = host;
      giveOwnTun(host);
      cluster.prefixes.set("bob", cluster.prefixes.get("ada")!);
      const flagsOf = (
        name: string,
      ) => ["--isolate", "--proxy-listen", "0", "--tag", `name=${name}`];
      await host.start(...flagsOf("ada"));
      const token = (await host.muster("token create --join")).match(/muster-1-\S+/)![0];
      const bobFlags = `--deploys --host 127.0.0.1 --data ${folder}/bob --token ${token}`.split(
        " ",
      );
      const bob = await cluster.start("bob", host.node, ...flagsOf("bob"), ...bobFlags);

      const step = async (name: string, body: () => Promise<void>) =>
        assert(await t.step(name, body));
      const archive = serverArchive();
      const deploy = (name: string, member: string, fields: object = {}, program: object = {}) => {
        const main = { listen: 80, ports: [80], on: { name: member }, minHealthyMs: 0, ...program };
        const file = { name, project: "shop", image: { archive: "image.tar" }, programs: { main } };
        host.write(`${name}/services.json`, JSON.stringify({ ...file, ...fields }));
        Deno.writeFileSync(`${folder}/${name}/image.tar`, archive);
        return host.muster(`deploy ${folder}/${name}${member === "bob" ? " --approve bob" : ""}`);
      };
      const names = {
        web: { program: "shop-web/main", ports: [80] },
        api: { program: "shop-api/main", ports: [80] },
        db: { program: "shop-db/main", ports: [80] },
      };
      const sites = { web: freePort(), api: freePort() };
      const siteOf = (port: number) => ({ http: { port, bind: "127.0.0.1", shutdownDelayMs: 0 } });
      const get = async (from: keyof typeof sites, name: string) => {
        const url = `http://127.0.0.1:${sites[from]}/cgi-bin/get?http://${name}`;
        return (await (await fetch(url, { headers: { connection: "close" } })).text()).trim();
      };
      const untilReached = (from: keyof typeof sites, name: string) =>
        secondsUntil(name, async () => await get(from, name).catch(String) === `shop-${name}`, 90);

      await step("a name works once its program is deployed, without a restart", async () => {
        await deploy("shop-web", "bob", { names }, siteOf(sites.web));
        assertEquals(await get("web", "web"), "shop-web");
        await deploy("shop-db", "ada");
        await untilReached("web", "db");
        assertMatch(await get("web", "db:81"), /Connection refused/);
      });

      await step("migrate and exec have the names, also of their own programs", async () => {
        await deploy("shop-api", "ada", { names, migrate: "wget -qO- db" }, siteOf(sites.api));
        await untilReached("web", "api");
        const out = await host.shell(
          "shop-api",
          "for name in web api db; do wget -qO- $name; done",
        );
        assertEquals(out.trim(), "shop-web\nshop-api\nshop-db");
      });

      await step("they outlast the proxy's process", async () => {
        const proxy = childrenOf(bob.pid).find((pid) =>
          Deno.readTextFileSync(`/proc/${pid}/cmdline`).includes("internal-http-proxy")
        );
        Deno.kill(proxy!, "SIGKILL");
        await untilReached("web", "db");
      });

      await step("they return after a member's restart", async () => {
        await cluster.leave(host.node);
        await host.start(...flagsOf("ada"));
        await untilReached("api", "db");
        await untilReached("web", "db");
      });

      await step("another project cannot name them, and they block no undeploy", async () => {
        const other = () => deploy("blog", "ada", { project: "blog", names });
        const { message } = await assertRejects(other, Error);
        assertMatch(message.replaceAll(/\s+/g, " "), /shop-web is not in the project blog/);
        await host.muster("undeploy shop-db");
        assertEquals(await get("web", "api"), "shop-api");
      });

      await step("a server takes over a name on every member, without a restart", async () => {
        const tcp = { port: freePort() };
        const untilServed = (from: keyof typeof sites) =>
          secondsUntil(from, async () => await get(from, "db").catch(String) === "server", 90);
        await deploy("server", "ada", {}, { tcp });
        const action = { type: "redirect", service: "shop-db", program: "main" };
        const steps = [{ app: "server", after: [], action }];
        const start = { op: "start", project: "shop", id: "a", after: 0, kind: "deploy", steps };
        await host.muster(`call ada muster.projects ${JSON.stringify(start)}`);
        await untilServed("api");
        await untilServed("web");
        assertEquals((await host.shell("shop-api", "wget -qO- db")).trim(), "server");
        await assertRejects(() => deploy("shop-db", "ada"), Error, "muster postgres detach");
      });

      await step("once and cron reach the server too", async () => {
        const fetching = (name: string) => ["sh", "-c", `echo ${name} got $(wget -qO- db)`];
        const programs = {
          setup: { once: true, command: fetching("setup") },
          job: { cron: "0 0 29 2 *", command: fetching("job") },
        };
        await deploy("shop-jobs", "ada", { names, programs });
        await host.muster("schedule run shop-jobs/job");
        await host.shown("logs shop-jobs", /setup got server[^]*(job got server)/);
      });
    }),
);
