/** Edits a Compose project on a real node, and counts the starts of its services. */
import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { Host } from "../../../hosting/apps/host.ts";
import { succeeds } from "../../../hosting/apps/images/needs.ts";
import { giveOwnTun, NEEDS_OWN_TUN } from "../../../hosting/apps/images/own_tun.ts";
import { freePort } from "../../../support/free_ports.ts";
import { busyboxLayer, hasCommands, layer } from "../../../support/images.ts";
import { Registry } from "../../../support/registry.ts";

const NEEDS = {
  ignore: !succeeds("docker-compose version || docker compose version") || NEEDS_OWN_TUN.ignore ||
    !hasCommands("skopeo", "docker-registry", "nft"),
};

/** The two services share a volume, and so an application. Each start adds a line to the page. */
const COMPOSE_FILE = `
services:
  web:
    image: REGISTRY/site:1
    command: sh -c 'echo web >>/data/starts; exec httpd -f -h /data'
    volumes: [rows:/data]
  worker:
    image: REGISTRY/jobs:1
    command: sh -c 'echo worker >>/data/starts; exec sleep 9999'
    environment: { PASSWORD: first }
    volumes: [rows:/data]
    depends_on: [web]
volumes: { rows: {} }
x-muster:
  web: { minHealthyMs: 0, stopTimeoutMs: 100, listen: 80, http: { port: PORT, bind: 127.0.0.1 } }
  worker: { minHealthyMs: 300, stopTimeoutMs: 100 }
`;

Deno.test(
  "a Compose service restarts only for a change that it can see",
  NEEDS,
  (t) =>
    Host.with(async (host) => {
      giveOwnTun(host);
      await host.start("--isolate");
      await using registry = await Registry.start();
      const imageOf = (name: string) => ({
        layers: [busyboxLayer(), layer([{ path: "name", contents: name }])],
      });
      for (const name of ["site:1", "jobs:1", "jobs:2"]) registry.push(name, imageOf(name));
      const port = freePort();
      let file = COMPOSE_FILE.replaceAll("REGISTRY", registry.address).replace("PORT", `${port}`);
      const deploy = (from = "", to = "") => {
        host.write("shop/compose.yaml", file = file.replace(from, to));
        return host.muster(`deploy ${host.folder}/shop`);
      };
      const page = async () => {
        const headers = { connection: "close" };
        const response = await fetch(`http://127.0.0.1:${port}/starts`, { headers });
        const starts = (await response.text()).trim().replaceAll("\n", " ");
        return `${response.headers.get("x-frame-options")}: ${starts}`;
      };
      await deploy();
      assertEquals(await page(), "null: web worker");

      await t.step("a header and a standby come and go in place", async () => {
        const edited = "standby: true, http: { headers: { X-Frame-Options: DENY },";
        const output = await deploy("http: {", edited);
        assertMatch(output, /^web, worker: Changed without a restart$/m);
        assertNotMatch(output, /pauses/);
        assertEquals(await page(), "DENY: web worker");
        await host.muster("rollback shop-web");
        assertEquals(await page(), "null: web worker");
        await deploy();
      });

      await t.step("a secret or an image restarts only its own service", async () => {
        assertMatch(await deploy("first", "second"), /Not restarted: web$/m);
        assertMatch(await deploy("jobs:1", "jobs:2"), /Not restarted: web$/m);
        assertEquals(await page(), "DENY: web worker worker worker");
      });
    }),
);
