/** `umask`, `use_service_name_alias`, `jobs`, and the keys that Docker ignores for a `file`. */
import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import { failureText } from "../../../../lib/cli/projects/read/messages.ts";
import { parseOutput } from "../../../../lib/cli/projects/read/parser_output.ts";
import { local, testRows } from "./examples.ts";

const ADA = { name: "ada", tags: {}, isTrusted: true, hasUserPool: true };
const NIGHTLY = { cron: "0 3 * * *" };
const NAMELESS = { use_service_name_alias: false };

function to(service: string): JsonObject {
  return { program: `shop-${service}/${service}`, ports: [80] };
}

function withJob(triggers: JsonObject): Record<string, JsonObject> {
  return { web: {}, clean: { triggers } };
}

testRows([
  {
    name: "as in Docker, a secret from a file ignores uid, gid and mode",
    services: {
      web: {
        user: "1000",
        secrets: [{ source: "key", uid: "33", gid: "33", mode: 0o400 }],
        configs: [{ source: "env", target: "/env", mode: 0o400 }],
      },
    },
    top: { secrets: { key: { file: local("key") } }, configs: { env: { file: local(".env") } } },
    paths: { key: { kind: "file", text: "k" }, ".env": { kind: "file", text: "A=b" } },
    hosts: [ADA],
    fields: {
      "web.mounts./run/secrets/key.uid": undefined,
      "web.mounts./run/secrets/key.gid": undefined,
      "web.mounts./run/secrets/key.mode": undefined,
      "web.mounts./env.mode": undefined,
    },
    noted: /^Ignored: configs.mode, secrets.gid, secrets.mode, secrets.uid$/m,
  },
  {
    name: "umask applies, also if it is 0, and only its permission bits",
    services: { a: { umask: 0o77 }, b: { umask: 0 }, c: { umask: 0o7027 }, d: { umask: null } },
    fields: { "a.umask": "0077", "b.umask": "0000", "c.umask": "0027", "d.umask": undefined },
  },
  {
    name: "use_service_name_alias hides the service's name on that network only",
    top: { networks: { front: {}, back: {} } },
    services: {
      db: { expose: ["80"], networks: { front: { ...NAMELESS, aliases: ["shop-db"] }, back: {} } },
      web: { networks: { front: null } },
      api: { networks: { front: null, back: null } },
      old: { networks: { front: null }, links: ["db"] },
    },
    fields: {
      "shop-web.names.db": undefined,
      "shop-web.names.shop-db": to("db"),
      "shop-api.names.db": to("db"),
      "shop-old.names.db": to("db"),
    },
  },
  {
    name: "another service can then have that name as an alias",
    services: {
      db: { expose: ["80"], networks: { default: NAMELESS } },
      pool: { expose: ["80"], networks: { default: { aliases: ["db"] } } },
      web: {},
    },
    fields: { "shop-web.names.db": to("pool") },
  },
  {
    name: "a job runs on its schedule",
    services: withJob({
      schedule: [{
        ...NIGHTLY,
        timezone: "Europe/Paris",
        concurrency: "forbid",
        missed_fires: "one",
      }],
    }),
    fields: { "clean.cron": "0 3 * * *", "clean.timeZone": "Europe/Paris" },
    noted: /^(?![^]*triggers)/,
  },
  {
    name: "the report says where a job's rules differ",
    services: withJob({
      manual: false,
      schedule: [{ ...NIGHTLY, concurrency: "queue", missed_fires: "skip" }],
    }),
    noted: /manual\): .*\n.*concurrency\): .*\n.*missed_fires\): /,
  },
  {
    name: "a job with several schedules is refused",
    services: withJob({ schedule: [NIGHTLY, { cron: "0 1 * * 0" }] }),
    refused: /clean \(triggers.schedule\): a job can have one schedule/,
  },
  {
    name: "a schedule in x-muster replaces a job's",
    services: withJob({ schedule: [NIGHTLY, { cron: "0 1 * * 0" }] }),
    options: { clean: { cron: "0 4 * * *" } },
    fields: { "clean.cron": "0 4 * * *" },
  },
  {
    name: "a job without a schedule is not deployed, as docker compose up does not start it",
    services: withJob({ manual: true }),
    fields: { "shop-clean": undefined },
    noted: /clean \(triggers\): .*not deployed.*once: true/,
  },
  {
    name: "with once, it runs in each deploy",
    services: withJob({ manual: true }),
    options: { clean: { once: true } },
    fields: { "clean.once": true },
  },
]);

Deno.test("the parser's jobs count as services, with their triggers", () => {
  const output = { services: { web: {} }, jobs: { a: { triggers: { manual: true } }, b: {} } };
  assertEquals(parseOutput(JSON.stringify(output)), {
    services: { web: {}, a: { triggers: { manual: true } }, b: { triggers: {} } },
  });
});

Deno.test("a parser that is too old for a key is named as the cause", () => {
  const refusal = (key: string) =>
    failureText(`validating compose.yaml: additional properties '${key}' not allowed`, []);
  for (const key of ["umask", "use_service_name_alias", "jobs"]) {
    assertMatch(refusal(key), new RegExp(`upgrade Docker Compose: 5.8 has ${key}`));
  }
  assertNotMatch(refusal("umsak"), /upgrade/);
});
