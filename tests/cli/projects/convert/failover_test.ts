/** `failover: true` in `x-muster`. */
import { assertEquals, assertMatch } from "@std/assert";
import { reportLines } from "../../../../lib/cli/projects/convert/mod.ts";
import { bind, convert, type Example, testRows, volume } from "./examples.ts";

const DB = {
  image: "postgres:17",
  environment: { POSTGRES_PASSWORD: "x" },
  volumes: [volume("rows", "/var/lib/postgresql/data")],
};
const SITE = { domain: "shop.example.com", listen: 80 };
const ADA = { name: "ada", tags: {}, isTrusted: true, hasUserPool: true };
const SHOP: Example = {
  services: {
    cache: { image: "redis:7" },
    db: DB,
    docs: {},
    media: { volumes: [volume("media", "/media")] },
    web: { volumes: [volume("uploads", "/uploads")] },
  },
  images: { cache: { volumes: ["/data"], entrypoint: ["docker-entrypoint.sh"] } },
  hosts: [ADA],
};
const MEDIA = { volumes: { media: { source: "/mnt/media" } } };
const OPTIONS = { failover: true, media: MEDIA, web: SITE };

function protectionsOf(example: Example): Record<string, string> {
  const { services, findings } = convert(example);
  assertEquals(findings.filter(({ kind }) => kind === "refused"), []);
  return Object.fromEntries(services.map(({ name, protection }) => [name, protection]));
}

Deno.test("one line gives each service the best protection, as if that were written out", () => {
  assertEquals(protectionsOf({ ...SHOP, options: OPTIONS }), {
    cache: "asynchronous standby",
    db: "replicated",
    docs: "none",
    media: "none",
    web: "waiting standby",
  });
  const byHand = {
    cache: { standby: true },
    db: { replicated: true },
    media: MEDIA,
    web: { ...SITE, standby: true },
  };
  assertEquals(convert({ ...SHOP, options: OPTIONS }), convert({ ...SHOP, options: byHand }));
});

Deno.test("a service's own setting wins", () => {
  const cases = [
    { name: "db", own: { standby: true }, expected: "asynchronous standby" },
    { name: "db", own: { replicated: false }, expected: "asynchronous standby" },
    { name: "db", own: { standby: false }, expected: "none" },
    { name: "web", own: { ...SITE, standby: { wait: "false" } }, expected: "asynchronous standby" },
    { name: "web", own: { ...SITE, on: { role: "edge" } }, expected: "none" },
  ];
  for (const { name, own, expected } of cases) {
    assertEquals(protectionsOf({ ...SHOP, options: { ...OPTIONS, [name]: own } })[name], expected);
  }
});

Deno.test("a database with a shell script moves when the line is added, and at no other deploy", () => {
  const script = bind("init.sh", "/docker-entrypoint-initdb.d/init.sh");
  const example: Example = {
    services: { db: { ...DB, volumes: [...DB.volumes, script] } },
    paths: { "init.sh": { kind: "file", text: "createuser editor" } },
    options: { failover: true },
  };
  assertMatch(reportLines(convert(example).findings).join("\n"), /db .*so it gets a standby/);
  const after = (live: { standby?: true }) =>
    protectionsOf({
      ...example,
      programsWithData: { "shop-db": "db" },
      liveFiles: { "shop-db": live },
    });
  assertEquals(after({ standby: true }), { db: "asynchronous standby" });
  assertEquals(after({}), { db: "replicated" });
});

testRows([
  {
    name: "a database whose data has moved does not fall back to its old volume",
    services: { db: { ...DB, command: ["postgres", "-c", "fsync=off"] } },
    options: { failover: true },
    programsWithData: { "shop-db": "db" },
    refused: /fsync/,
  },
  {
    name: "failover is true or false",
    services: { web: {} },
    options: { failover: "yes" },
    refused: /x-muster.failover: expected true or false/,
  },
  {
    name: "a service that is named failover keeps its entry",
    services: { failover: {}, web: {} },
    options: { failover: false },
    fields: { "shop-failover": undefined },
  },
]);
