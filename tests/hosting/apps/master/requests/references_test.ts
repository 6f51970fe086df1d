import { assertEquals } from "@std/assert";
import { readApplication } from "../../../../../lib/hosting/apps/config/mod.ts";
import {
  References,
  withFormerAddresses,
} from "../../../../../lib/hosting/apps/master/requests/references.ts";
import type { AppRecord } from "../../../../../lib/hosting/apps/records.ts";

const PASSWORD = "ab".repeat(32);

function recordOf(name: string, program: object, top: object = {}): AppRecord {
  const programs = { main: { command: "x", ...program } };
  const application = readApplication({ name, programs, ...top });
  const releases = [{ number: 1, application, wasLive: true }];
  return { name, live: { release: 1 }, releases, rollouts: [] } as unknown as AppRecord;
}

function undeployed(record: AppRecord): AppRecord {
  return { ...withFormerAddresses(record), live: null, releases: [] };
}

function referencesTo(record: AppRecord, ...others: AppRecord[]): References {
  return new References(record, [record, ...others], undefined);
}

Deno.test("an address or password in another application counts as a use", async () => {
  const shop = undeployed(recordOf("shop", { tcp: { port: 6379 } }));
  const link = { app: "shop", port: 15432, password: PASSWORD, databases: ["shop"] };
  const cases = [
    { value: "redis://127.0.0.1:6379/0", uses: ["data"] },
    { value: "redis://$MUSTER_TCP_HOST:6379", uses: ["data"] },
    { value: "6379", uses: ["data"] },
    { value: "redis://:secret@localhost/0", uses: ["data"] },
    { value: "Host=localhost;Port=6379", uses: ["data"] },
    { value: '{"host": "localhost", "port": 6379}', uses: ["data"] },
    { value: "redis-cli -p 6379 ping", uses: ["data"] },
    { value: "redis://127.0.0.12:6380 http://localhost/", uses: [] },
    { value: "/var/lib/muster/volumes/shop/files/data", uses: ["data"] },
    { value: "redis://localhost:63790", uses: [] },
    { value: "redis://cache.example.com:6379", uses: [] },
    { value: PASSWORD, uses: ["login"] },
    { value: "postgres://shop:changed@localhost:15432/shop", uses: ["login", "databases"] },
    { value: "postgres://worker:x@127.0.0.1:15432/shop?sslmode=disable", uses: ["databases"] },
    { value: "postgres://shop-staging:x@127.0.0.1:15432/shop-staging", uses: [] },
    { value: "postgres://shop:x@127.0.0.1:15466/shop", uses: [] },
  ];
  for (const { value, uses } of cases) {
    const references = referencesTo(shop, recordOf("blog", { env: { VALUE: value } }));
    const users = await references.toLink({ op: "link-users", ...link });
    const found = Object.entries({ data: await references.toData(), ...users });
    assertEquals(found.filter(([, each]) => each.length > 0).map(([kind]) => kind), uses, value);
  }
  const rolledForward = { ...recordOf("blog", {}, { uses: ["shop/main"] }), live: null };
  assertEquals(await referencesTo(shop, rolledForward).toData(), ["release 1 of blog"]);
  const listener = recordOf("site", { http: { port: 6379 } });
  assertEquals(await referencesTo(shop, listener).toData(), []);
  const client = recordOf("site", { env: { port: "6379" } });
  assertEquals(await referencesTo(shop, client).toData(), ["release 1 of site"]);
  const successor = recordOf("cache", { tcp: { port: 6379 }, env: { OWN: "6379" } });
  assertEquals(await referencesTo(shop, successor).toData(), []);
});

Deno.test("a published port counts, but not the same number behind another's names", async () => {
  const image = { image: "postgres:17" };
  const env = { DB_PORT: "5432" };
  const names = { db: { program: "blog-db/main", ports: [5432] } };
  const others = [
    recordOf("reports", { env }),
    recordOf("blog-web", { env }, { ...image, project: "blog", names }),
  ];
  const published = { ports: [{ listen: 5432, port: 5432, bind: "127.0.0.1" }] };
  for (const program of [published, { tcp: { port: 5432 } }]) {
    const db = recordOf("shop-db", program, image);
    for (const record of [db, undeployed(db)]) {
      assertEquals(await referencesTo(record, ...others).toData(), ["release 1 of reports"]);
    }
  }
});

Deno.test("a certificate is shared with every application that has or had its name", () => {
  const site = (name: string, host: string) =>
    recordOf(name, { http: { port: 443, hosts: [host], tls: "auto" } });
  const host = "example.com";
  const others = [site("api", host), undeployed(site("old", host)), site("blog", `blog.${host}`)];
  assertEquals(referencesTo(site("shop", host), ...others).toHost(host), ["api", "old"]);
});
