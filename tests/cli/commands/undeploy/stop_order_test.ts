import { assertEquals, assertThrows } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import { stopOrder } from "../../../../lib/cli/commands/undeploy/stop_order.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import { imageView } from "../../../../lib/hosting/apps/master/status/images.ts";
import type { OrderedApp } from "../../../../lib/hosting/apps/protocol/mod.ts";

function service(name: string, main: JsonObject, more: Partial<OrderedApp> = {}): OrderedApp {
  return {
    name,
    ...imageView(readApplication({ name, image: name, programs: { main } })),
    ...more,
  };
}

function using(name: string): Partial<OrderedApp> {
  return { privatePorts: [{ program: `${name}/main`, port: 5432 }] };
}

function orderOf(...apps: OrderedApp[]): string {
  return stopOrder(apps).map(({ name }) => name).join(" ");
}

const SITES = [{ program: "main", port: 80, hosts: [], isTls: false }];

Deno.test("clients stop before servers, and databases last", () => {
  const order = orderOf(
    service("db", { ports: [], listen: 5432 }, { volumes: [] }),
    service("git", { ports: [{ listen: 22, port: 2222, bind: "::" }] }, { volumes: [] }),
    service("api", { ports: [3000] }),
    service("worker", { protocol: "none" }, using("elsewhere")),
    service("web", { ports: [80] }, { sites: SITES, volumes: [] }),
  );
  assertEquals(order, "web worker api git db");
});

Deno.test("uses overrides that order, and a cycle is refused", () => {
  const db = { name: "db", ...using("web") };
  assertEquals(orderOf({ name: "web", sites: SITES }, db), "db web");
  assertThrows(() => orderOf({ name: "web", ...using("db") }, db), Error, "cycle among web, db");
});

Deno.test("the stored order overrides the guess, and a server takes its service's place", () => {
  const proxy = { name: "proxy", needs: ["web"] };
  const web = { name: "web", sites: SITES, needs: ["db"] };
  assertEquals(orderOf(web, proxy), "proxy web");
  assertEquals(orderOf({ name: "pg-db", sites: SITES, serves: ["db/db"] }, web), "web pg-db");
  assertEquals(orderOf(proxy, { ...web, ...using("proxy") }), "web proxy");
});
