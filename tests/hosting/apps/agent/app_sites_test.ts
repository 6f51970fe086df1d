import { assertEquals } from "@std/assert";
import { setImmediate } from "node:timers/promises";
import { AppSites } from "../../../../lib/hosting/apps/agent/app_sites.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import type { Deployment } from "../../../../lib/hosting/apps/rollout/mod.ts";
import type { ReservedSite } from "../../../../lib/hosting/workers/mod.ts";

function deploymentOf(id: string): Deployment {
  const programs = { web: { command: "./serve", http: { port: 8080 } } };
  const application = readApplication({ name: "shop", programs });
  return { release: { id, application }, secrets: {} } as Deployment;
}

Deno.test("a failed start is forgotten with the next release, or once a start succeeds", async () => {
  let reserved: readonly ReservedSite[] = [];
  const workers = { reserveSites: (_: string, sites: ReservedSite[]) => reserved = sites };
  const app = { name: "shop", state: { running: null as Deployment | null }, isStarted: true };
  const sites = new AppSites(app, { node: { id: "ada" }, tags: {}, workers } as never);
  const assign = (id: string) => sites.record({ app: "shop", run: deploymentOf(id), keep: [] });
  const awaited = () => setImmediate().then(() => reserved.flatMap((each) => each.starting ?? []));

  assign("broken");
  sites.recordFailure();
  assign("broken");
  assertEquals(await awaited(), []);
  assign("fixed");
  assertEquals(await awaited(), ["shop/web"]);

  sites.recordFailure();
  app.state.running = deploymentOf("fixed");
  sites.updateProxy();
  app.isStarted = false;
  sites.updateProxy();
  assertEquals(await awaited(), ["shop/web"]);
});
