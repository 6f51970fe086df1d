/** `umask`, `use_service_name_alias`, `jobs`, and the keys that Docker ignores for a `file`. */
import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import { failureText } from "../../../../lib/cli/projects/read/messages.ts";
import { parseOutput } from "../../../../lib/cli/projects/read/parser_output.ts";
import { type Example, local, testRows } from "./examples.ts";

const ADA = { name: "ada", tags: {}, isTrusted: true, hasUserPool: true };
const KEY = "web.mounts./run/secrets/key";
const NIGHTLY = { cron: "0 3 * * *" };
const NAMELESS = { use_service_name_alias: false };

function to(service: string): JsonObject {
  return { program: `shop-${service}/${service}`, ports: [80] };
}

function withJob(triggers: JsonObject): Record<string, JsonObject> {
  return { web: {}, clean: { triggers } };
}

function withKey(settings: JsonObject, access: JsonObject): Example {
  return {
    services: { web: { ...settings, secrets: [{ source: "key", ...access }] } },
    top: { secrets: { key: { file: local("key") } } },
    paths: { key: { kind: "file", text: "k" } },
    hosts: [ADA],
  };
}

function liveKey(user: string): Record<string, JsonObject> {
  const mounts = { "/run/secrets/key": { secret: "FILE_KEY", uid: 33, mode: "0400" } };
  return { "shop-web": { programs: { web: { user, mounts } } } };
}

testRows([
  {
    name: "a secret from a file loses an owner and mode that would lock its service out",
    ...withKey({ user: "1000" }, { uid: "33", gid: "33", mode: 0o400 }),
    fields: { [KEY]: { secret: "FILE_KEY#" } },
    noted: /web \(secrets\): .*key.*could not read/,
  },
  {
    name: "that includes a file for root alone, if the image names another user",
    ...withKey({}, { mode: 0o440 }),
    images: { web: { user: "node" } },
    fields: { [KEY]: { secret: "FILE_KEY#" } },
  },
  ...[["1001", 1_001], ["1000690000", 65_535]].map(([user, uid]) => ({
    name: `user ${user} may have root's group or not, so it gets that group's file as its own`,
    ...withKey({ user: String(user) }, { mode: 0o440 }),
    fields: { [KEY]: { secret: "FILE_KEY#", uid: Number(uid), mode: "0440" } },
    noted: /web \(secrets\): key belongs to its user/,
  })),
  {
    name: "without the image's users, the report names no mode that the file will not have",
    ...withKey({ user: "1000" }, { uid: "33", mode: 0o400 }),
    options: { web: { users: "one" } },
    noted: /^(?![^]*0444)[^]*could not read/,
  },
  ...[
    { user: "", access: { uid: "999", mode: 0o600 } },
    { user: "999", access: { uid: "999", mode: 0o600 } },
    { user: "postgres", access: { uid: "999", mode: 0o600 } },
    { user: "999:70", access: { gid: "70", mode: 0o640 } },
    { user: "999", group_add: ["70"], access: { gid: "70", mode: 0o640 } },
    { user: "999:0", access: { mode: 0o440 } },
    { user: "999", access: { mode: 0o555 } },
  ].map(({ access, ...settings }) => ({
    name: `it keeps ${JSON.stringify(access)} for ${JSON.stringify(settings)}, who may read it`,
    ...withKey(settings, access),
    fields: { [`${KEY}.mode`]: `0${access.mode.toString(8)}` },
    noted: /^$/,
  })),
  {
    name: "a deployed secret keeps them, so that its service does not restart",
    ...withKey({ user: "1000" }, { uid: "33", mode: 0o400 }),
    liveFiles: liveKey("1000"),
    fields: { [KEY]: { secret: "FILE_KEY#", uid: 33, mode: "0400" } },
  },
  {
    name: "it loses them if the service's user changes",
    ...withKey({ user: "1000" }, { uid: "33", mode: 0o400 }),
    liveFiles: liveKey("33"),
    fields: { [KEY]: { secret: "FILE_KEY#" } },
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
    name: "an empty schedule is refused",
    services: withJob({ schedule: [{}] }),
    refused: /clean.*cron/,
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
