/** Which services get their image's users and `HEALTHCHECK`, and what their settings then mean. */
import { assertEquals } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import type { AppRecord } from "../../../../lib/hosting/apps/records.ts";
import { storedChoicesOf } from "../../../../lib/hosting/apps/stored_choices.ts";
import { bind, type Example, testRows, volume } from "./examples.ts";

const ADA = { name: "ada", tags: { disk: "ssd" }, isTrusted: true, hasUserPool: true };
const GRACE = { name: "grace", tags: {}, isTrusted: true, hasUserPool: false };
const FROM_IMAGE = { fromImage: true };
const RELEASED = { hasImageUsers: false, imageChecks: { web: false } };
const CHOSEN = { hasImageUsers: true, imageChecks: { web: true } };
const NO_NOTE = /^(?![^]*one user)/;
const MEDIA = { volumes: [volume("media", "/media")] };
const ACCOUNT = {
  user: "root",
  group_add: ["audio", 1001],
  init: true,
  hostname: "mail.example.com",
  secrets: [{ source: "key", uid: "33", mode: 288 }],
  configs: [{ source: "start", gid: "50", mode: "0755" }],
};
const FILES = { secrets: { key: { content: "k" } }, configs: { start: { content: "r" } } };
const OWNED: Example = {
  services: {
    web: {
      tmpfs: ["/run/app:size=1m,mode=770,uid=1000,gid=50", "/plain:noexec"],
      volumes: [bind("files", "/files"), {
        type: "tmpfs",
        target: "/spool",
        tmpfs: { mode: 1023 },
      }],
    },
  },
  paths: { files: { kind: "empty", owner: "1000:100" } },
  hosts: [ADA],
};
const OWNER = "shop-web.volumes.dir-files.owner";

testRows([
  {
    name: "a directory passes its owner on to its volume, and tmpfs has its owner and mode",
    ...OWNED,
    fields: {
      [OWNER]: "1000:100",
      "web.directories": {
        "/run/app": { mode: "0770", uid: 1000, gid: 50 },
        "/spool": { mode: "1777" },
      },
    },
  },
  {
    name: "a deployed volume keeps its owner, also if another user deploys it",
    ...OWNED,
    liveFiles: { "shop-web": { volumes: { "dir-files": { path: "/files", owner: "33:33" } } } },
    fields: { [OWNER]: "33:33" },
  },
  {
    name: "no owners are written for hosts without a user pool",
    ...OWNED,
    hosts: [GRACE],
    fields: { [OWNER]: undefined, "web.directories": undefined },
  },
  {
    name: "an invalid option of tmpfs is refused",
    ...OWNED,
    services: { web: { tmpfs: ["/run:mode=rwx"] } },
    refused: /directories.*mode/,
  },
  {
    name: "a new service gets its image's users and check",
    services: { web: {} },
    hosts: [ADA],
    fields: { "shop-web.users": "image", "web.healthcheck": FROM_IMAGE },
    noted: NO_NOTE,
  },
  {
    name: "one line names the services that a host without the pool leaves with one user",
    services: { a: {}, b: {}, web: {} },
    options: { web: { on: { disk: "ssd" } } },
    hosts: [ADA, GRACE],
    fields: { "shop-a.users": undefined, "a.healthcheck": FROM_IMAGE, "shop-web.users": "image" },
    noted: /^Note: a, b \(user\): it will run as one user.* on grace\. Run muster machine.*$/,
  },
  {
    name: "a new service with one user is process 1 too, unless it asks for an init",
    services: { api: { init: true }, own: {}, web: {} },
    options: { own: { processOne: "false" } },
    hosts: [GRACE],
    fields: { "api.processOne": undefined, "own.processOne": false, "web.processOne": true },
  },
  {
    name: "a running service with one user stays process 1, or stays below an init",
    services: { api: {}, own: {}, web: {} },
    options: { own: { processOne: true } },
    liveFiles: {
      "shop-api": { programs: { api: {} } },
      "shop-own": { programs: { own: {} } },
      "shop-web": { programs: { web: { processOne: true } } },
    },
    fields: { "api.processOne": undefined, "own.processOne": true, "web.processOne": true },
  },
  {
    name: "a network file system keeps one user",
    services: { web: MEDIA },
    options: { web: { volumes: { media: { source: "/mnt/a" } } } },
    hosts: [ADA],
    fields: { "shop-web.users": undefined },
  },
  {
    name: "a service that has run keeps its choices, whatever the hosts have now",
    services: { api: {}, web: {} },
    hosts: [GRACE],
    choices: { "shop-api": { ...RELEASED, imageChecks: { api: false } }, "shop-web": CHOSEN },
    fields: {
      "api.healthcheck": undefined,
      "shop-web.users": "image",
      "web.healthcheck": FROM_IMAGE,
    },
    noted: NO_NOTE,
  },
  {
    name: "a service is told that a failed first deploy has left it with one user",
    services: { web: MEDIA },
    hosts: [ADA],
    choices: { "shop-web": RELEASED },
    undeployed: ["shop-web"],
    fields: { "shop-web.users": undefined },
    noted: /web \(user\): it will run as one user.* earlier deploy.*users: image/,
  },
  {
    name: "a service that joins a released application follows it",
    services: { proxy: { ...MEDIA, image: "nginx" }, web: MEDIA },
    existingVolumes: [{ application: "shop-web", name: "media" }],
    hosts: [ADA],
    choices: { "shop-web": RELEASED },
    fields: { "shop-web.users": undefined, "proxy.healthcheck": undefined },
  },
  {
    name: "x-muster overrides a default and a stored choice",
    services: { api: {}, web: {} },
    options: {
      api: { users: "one", imageHealthcheck: "false" },
      web: { users: "image", imageHealthcheck: true },
    },
    hosts: [ADA],
    choices: { "shop-web": RELEASED },
    fields: {
      "shop-api.users": "one",
      "api.healthcheck": undefined,
      "shop-web.users": "image",
      "web.healthcheck": FROM_IMAGE,
    },
  },
  {
    name: "services that share a volume agree on their users",
    services: { api: MEDIA, web: MEDIA },
    options: { api: { users: "one" }, web: { users: "image" } },
    refused: /must agree/,
  },
  {
    name: "a misspelled choice of users is refused",
    services: { web: {} },
    options: { web: { users: true } },
    refused: /users is true: expected "image" or "one"/,
  },
  {
    name: "the file's check overrides the image's, value by value",
    services: {
      off: { healthcheck: { disable: true } },
      own: { healthcheck: { test: ["CMD-SHELL", "a"], timeout: "2s" } },
      web: { healthcheck: { retries: 5 } },
    },
    images: {
      own: { healthcheck: { shell: ["bash", "-c"] } },
      web: { healthcheck: { command: "a", intervalMs: 60_000, startPeriodMs: 1_000 } },
    },
    hosts: [ADA],
    fields: {
      "off.healthcheck": undefined,
      "own.healthcheck": { fromImage: true, command: ["bash", "-c", "a"], timeoutMs: 2_000 },
      "web.healthcheck": { fromImage: true, retries: 5 },
      "web.startTimeoutMs": 301_000,
    },
  },
  {
    name: "with real users, a service has its user, groups, init and the modes of its secrets",
    services: { web: ACCOUNT },
    top: FILES,
    hosts: [ADA],
    fields: {
      "web.user": "root",
      "web.userGroups": ["audio", "1001"],
      "web.processOne": false,
      "web.hostname": "mail.example.com",
      "web.mounts./run/secrets/key.mode": "0440",
      "web.mounts./run/secrets/key.uid": 33,
      "web.mounts./start.mode": "0755",
      "web.mounts./start.gid": 50,
    },
    noted: /^$/,
  },
  {
    name: "with one user, those settings are reported",
    services: { web: ACCOUNT },
    top: FILES,
    choices: { "shop-web": RELEASED },
    fields: {
      "web.user": undefined,
      "web.userGroups": undefined,
      "web.hostname": undefined,
      "web.mounts./start.mode": undefined,
    },
    noted: /Ignored: group_add.*\(mode\).*ordinary user/s,
  },
  {
    name: "a host name that Linux cannot have is reported",
    services: { web: { hostname: `${"a".repeat(60)}.example.com` } },
    hosts: [ADA],
    fields: { "web.hostname": undefined },
    noted: /host name is its application's/,
  },
]);

function fileWith(fields: JsonObject, web: JsonObject = {}) {
  const volumes = { data: { path: "/data" } };
  return readApplication({ name: "shop-web", image: "app", volumes, programs: { web }, ...fields });
}

Deno.test("releases and volumes store the choices", () => {
  const chosen = fileWith({ users: "image" }, { healthcheck: FROM_IMAGE });
  const releases = [{ number: 1, application: chosen }];
  const owned = { data: { kind: "single", hasImageUsers: true } };
  const recordOf = (fields: object) => ({ live: null, releases: [], rollouts: [], ...fields });
  const cases = [
    { after: "a failed first deploy without volumes", record: { releases }, stored: undefined },
    { after: "a failed first deploy", record: { releases, volumes: owned }, stored: CHOSEN },
    { after: "a deploy", record: { releases, live: { release: 1 } }, stored: CHOSEN },
    { after: "an undeploy", record: { volumes: owned, undeployedChoices: CHOSEN }, stored: CHOSEN },
    {
      after: "a conversion",
      record: { releases, live: { release: 1 }, volumes: { data: { kind: "single" } } },
      stored: { ...CHOSEN, hasImageUsers: false },
    },
  ];
  for (const { after, record: fields, stored } of cases) {
    const record = recordOf(fields) as unknown as AppRecord;
    assertEquals(storedChoicesOf(record), stored, after);
  }
});
