import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import type { ConvertedApplication } from "../../../../lib/cli/projects/convert/mod.ts";
import { forEachApp } from "../../../../lib/cli/projects/deploy/deployment.ts";
import { type AppResult, orderAdvice } from "../../../../lib/cli/projects/deploy/results.ts";
import { eventually } from "../../../support/eventually.ts";

function app(name: string, ...needs: string[]): ConvertedApplication {
  return {
    name,
    services: [name],
    needs,
    file: {},
    secrets: {},
    userSecrets: [],
    buildVariables: {},
  };
}

Deno.test("three applications go at once, after their dependencies, until one fails", async () => {
  const apps = [app("db"), app("web", "db"), app("cache"), app("mail"), app("search")];
  const started = new Map<string, PromiseWithResolvers<void>>();
  const work = ({ name }: ConvertedApplication) => {
    started.set(name, Promise.withResolvers());
    return started.get(name)!.promise;
  };
  const all = forEachApp(apps, work, ({ needs }) => needs);
  assertEquals([...started.keys()], ["db", "cache", "mail"]);
  started.get("db")!.resolve();
  await eventually("the start of web", () => started.has("web"));
  started.get("cache")!.reject(new ClusterError("ROLLOUT_FAILED", "It crashed"));
  for (const { resolve } of started.values()) resolve();
  await assertRejects(() => all, ClusterError, "cache: It crashed");
  assertEquals(started.has("search"), false);
});

Deno.test("a failure that holds back a new service suggests depends_on", () => {
  const web: AppResult = { app: "shop-web", services: ["web"], outcome: "failed", live: null };
  const api: AppResult = { app: "shop-api", services: ["api"], outcome: "pending", live: null };
  assertMatch(orderAdvice([web, api])!, /^If web needs .* depends_on$/);
  assertEquals(orderAdvice([web, { ...api, live: 1 }]), undefined);
});
