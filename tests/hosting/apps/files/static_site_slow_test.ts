import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { freePort } from "../../../support/free_ports.ts";
import { secondsUntil } from "../../../support/polling.ts";
import { ask } from "../../../support/web/http_peers.ts";
import { test } from "../../../support/web/local_proxy.ts";
import { Host } from "../host.ts";

// That host runs the bundle with an empty module cache, as a server does.
test("a built static site and its maintenance page last through deploys, stops and restarts", () =>
  Host.with(async (host) => {
    await host.start();
    const port = freePort();
    const deploy = (version: number, directory = "dist") => {
      const command = `mkdir -p dist/a && cd dist && ln -s ../services.json link && ` +
        `echo v${version} | tee index.html a/${version}.js && echo closed${version} > 503.html`;
      const http = {
        port,
        assets: { "/a/": "dist/a" },
        maintenancePage: "dist/503.html",
        shutdownDelayMs: 0,
      };
      return host.deploy("shop", {
        build: { command, outputs: ["dist"] },
        programs: { site: { static: directory, http } },
      });
    };
    const restart = async () => {
      await host.cluster.leave(host.node);
      await host.start();
      let first = "";
      await secondsUntil("it serves", async () => (first = await ask(port)) !== "", 30);
      return first;
    };
    await deploy(1);
    await deploy(2);
    await assertRejects(() => deploy(3, "dist/typo"), Error, "no file in dist/typo");
    assertEquals(await restart(), "200 v2");
    assertEquals(await ask(port, "GET /a/1.js"), "200 v1");
    assertEquals(await ask(port, "GET /link"), "404 Not found");

    await host.muster("maintenance shop");
    assertEquals(await ask(port), "503 closed2");
    assertEquals(await ask(port, "GET /.well-known/acme-challenge/token"), "404 Not found");
    assertEquals(await restart(), "503 closed2");
    await host.muster("stop shop/site");
    assertEquals(await ask(port, "GET /.muster/up"), "200 In maintenance");
    await host.muster("rollback shop");
    assertEquals(await ask(port), "503 closed1");
    await host.muster("start shop/site");
    await host.muster("maintenance shop --off");
    assertEquals(await ask(port), "200 v1");
  }));

test("no shorter prefix gets the paths of an application that a member has yet to start", () =>
  Host.with(async (host) => {
    await host.start();
    const port = freePort();
    const http = { port, hosts: ["shop.test"], shutdownDelayMs: 0 };
    const get = (path: string) => ask(port, `GET ${path}`, "Host: shop.test");
    const answers = (path: string, expected: string) =>
      secondsUntil(
        `${path} is ${expected}`,
        async () => await get(path).catch(String) === expected,
        30,
      );
    for (const path of ["shop/dist", "shop/dist/docs", "docs/dist"]) {
      host.write(`${path}/index.html`, path);
    }
    await host.deploy("shop", { programs: { site: { static: "dist", http } } });
    await host.deploy("docs", {
      install: `cd ${host.folder}; while test -e slow; do sleep 0.1; done; test ! -e broken`,
      programs: { site: { static: "dist", http: { ...http, path: "/docs" } } },
    });
    assertEquals(await get("/docs/"), "200 docs/dist");

    host.write("broken", "");
    // It must install the release again, and then knows as little as a new member.
    for (const forgotten of [{ installed: [] }, { running: null }]) {
      await host.cluster.leave(host.node);
      const state = JSON.parse(Deno.readTextFileSync(`${host.folder}/data/apps/state.json`));
      Object.assign(state.apps.docs, forgotten);
      host.write("data/apps/state.json", JSON.stringify(state));
      await host.start();
      await host.shown("releases docs", /(install failed)/);
      await answers("/", "200 shop/dist");
      assertMatch(await get("/docs/"), /^503 /);
    }
    assertMatch(await host.muster("health --wait --json"), /cannot start the application docs/);

    await host.cluster.leave(host.node);
    Deno.renameSync(`${host.folder}/broken`, `${host.folder}/slow`);
    await host.start();
    await host.shown("status --json", /("unstarted":\["docs"\])/);
    await answers("/", "200 shop/dist");
    const waiting = get("/docs/");
    assertEquals(await get("/"), "200 shop/dist");
    Deno.removeSync(`${host.folder}/slow`);
    assertEquals(await waiting, "200 docs/dist");
    await host.muster("health --wait");

    await host.muster("undeploy docs");
    await answers("/docs/", "200 shop/dist/docs");
  }));
