import { assert, assertEquals, assertThrows } from "@std/assert";
import {
  type Application,
  APPLICATION_FIELDS,
  asWritten,
  needsIsolation,
  readApplication,
  withIsolationMark,
} from "../../../../../lib/hosting/apps/config/mod.ts";
import { SMALL_TABLE_BYTES } from "../../../../../lib/hosting/apps/limits.ts";
import { checkGrant } from "../../../../../lib/hosting/apps/master/checks/grant.ts";
import { makeRoom } from "../../../../../lib/hosting/apps/master/checks/space.ts";
import { newRecord } from "../../../../../lib/hosting/apps/master/starts.ts";
import type { AppRecord, Release } from "../../../../../lib/hosting/apps/records.ts";
import { ClusterError, type Json, type JsonObject } from "../../../../../lib/base/core/mod.ts";
import { listFields } from "../../../../../lib/hosting/workers/configuration/mod.ts";

const on = { role: "web" };
const BALANCED = { proxyProtocol: true, trustedProxies: ["10.0.0.4", "10.0.0.5"] };
const LOGIN = { url: "http://127.0.0.1:9091/auth" };
const GRANTED: JsonObject = {
  name: "shop",
  programs: {
    web: {
      command: "x",
      on,
      http: { port: 443, hosts: ["*.shop.test"], tls: { cert: "c", key: "/k" } },
    },
    site: { command: "x", on, http: { port: 8080 } },
    named: { static: "dist", on, http: { port: 80, hosts: ["a.test"] } },
    mail: { command: "x", on, allow: ["call:tax"], subscribe: ["orders"] },
    both: { command: "x", on: { role: "batch" }, services: ["a", "b"], perService: { a: {} } },
    store: { command: "x", on, tcp: { port: 16379 } },
    cached: { command: "x", on, cache: { ttlMs: 1 } },
  },
  volumes: { files: { path: "files" }, dump: { path: "dump", backup: "x" } },
  queues: { own: { to: "mail" }, shared: {}, foreign: { to: "tax" } },
  schedules: {
    tick: { queue: "own", everyMs: 60_000 },
    feed: { queue: "shared", everyMs: 60_000 },
  },
};
const BLOG: JsonObject = {
  name: "blog",
  programs: { tax: { command: "x" } },
  queues: { shared: {} },
};

/** A value for a path in the granted file, and the one claim by which that exceeds the grant. */
type Excess = readonly [path: string, value: Json | undefined, claim: string];

function features(field: string, subscriber: string, cached: string): Record<string, Excess[]> {
  const path = `${subscriber}.subscribe`;
  return {
    [`${field}.subscribe`]: [[path, [">"], 'a subscription to ">"']],
    [`${field}.subscribe[].pattern`]: [[path, [{ pattern: "pay" }], 'a subscription to "pay"']],
    [`${field}.subscribe[].group`]: [[path, [{ pattern: "orders", group: "g" }], 'the group "g"']],
    [`${field}.cache.on`]: [[`${cached}.cache`, { ttlMs: 1, on: ["pay"] }, 'a cache on "pay"']],
  };
}

/** The rows of `CLAIMS` for each source that `image` or `runtime` can name. */
function imageSources(field: string): Record<string, Excess[]> {
  return {
    [field]: [[field, "node:24", 'images from "docker.io/library/node"']],
    [`${field}.archive`]: [[field, { archive: "a" }, "an uploaded image"]],
    [`${field}.dockerfile`]: [[field, { dockerfile: "a" }, "an uploaded image"]],
  };
}

/** The fields through which a file reaches beyond its application. */
const CLAIMS: Record<string, Excess[]> = {
  "programs": [["programs.tax", { command: "x", on }, 'the service "tax"']],
  "programs.*.services": [["programs.both.services", ["a", "c"], 'the service "c"']],
  "programs.*.allow": [["programs.web.allow", ["call:tax", "offer:*"], 'the rule "offer:*"']],
  "programs.*.on": [
    ["programs.mail.on", undefined, "a program on every member"],
    ["programs.mail.on", { role: "db" }, 'a program on {"role":"db"}'],
    ["programs.web.on", { role: "batch" }, 'port 443 with "tls" on {"role":"batch"}'],
  ],
  "programs.*.cwd": [["programs.mail.cwd", "/data", '"cwd": "/data"']],
  "programs.*.envFile": [["programs.web.envFile", "/k", '"envFile": "/k"']],
  "programs.*.http": [["programs.new", { command: "x", on, http: { port: 0 } }, "port 0"]],
  "programs.*.http.port": [["programs.web.http.port", 444, "port 444"]],
  "programs.*.http.bind": [["programs.web.http.bind", "::", 'port 443 of "::"']],
  "programs.*.http.hosts": [
    ["programs.web.http.hosts", ["blog.shop.test"], 'the host "blog.shop.test"'],
    ["programs.web.http.hosts", ["*.test"], 'the host "*.test"'],
    ["programs.web.http.hosts", undefined, "any host at port 443"],
  ],
  "programs.*.http.domain": [["programs.site.http.domain", "b.test", 'the host "b.test"']],
  "programs.*.http.path": [["programs.site.http.path", "/a/", 'the path "/a" of any host']],
  "programs.*.http.redirectFrom": [[
    "programs.named.http.redirectFrom",
    ["b.test"],
    'host "b.test"',
  ]],
  "programs.*.http.basicAuth": [["programs.site.http.basicAuth", "A", 'behind "basicAuth": "A"']],
  "programs.*.http.allowFrom": [["programs.site.http.allowFrom", ["::1"], '"allowFrom": ["::1"]']],
  "programs.*.http.forwardAuth": [[
    "programs.site.http.forwardAuth",
    LOGIN,
    'behind "forwardAuth"',
  ]],
  "programs.*.http.forwardAuth.url": [["programs.site.http.forwardAuth", LOGIN, LOGIN.url]],
  "programs.*.http.forwardAuth.copyHeaders": [
    ["programs.site.http.forwardAuth", { ...LOGIN, copyHeaders: ["user"] }, '["user"]'],
  ],
  "programs.*.http.proxyProtocol": [
    ["programs.site.http", { port: 8080, ...BALANCED }, '"proxyProtocol": true'],
  ],
  "programs.*.http.trustedProxies": [
    ["programs.site.http.trustedProxies", ["::/0"], 'the trusted proxy "::/0" for any host'],
  ],
  "programs.*.http.tls": [["programs.web.http.tls", undefined, "port 443"]],
  "programs.*.http.tls.cert": [["programs.web.http.tls.cert", "a/../../c", '"./a/../../c"']],
  "programs.*.http.tls.key": [["programs.web.http.tls.key", "/l/../k", '"key": "/l/../k"']],
  "programs.*.http.forward": [["programs.site.http.forward", true, '"forward" with any host']],
  "programs.*.http.http2": [["programs.web.http.http2", false, '"http2": false for port 443']],
  "programs.*.http.shutdownDelayMs": [["programs.web.http.shutdownDelayMs", 9, "DelayMs"]],
  ...features("programs.*", "programs.mail", "programs.cached"),
  ...features(
    "programs.*.perService.*",
    "programs.both.perService.a",
    "programs.both.perService.a",
  ),
  "programs.*.tcp": [["programs.new", { command: "x", on, tcp: { port: 1 } }, "private port 1 "]],
  "programs.*.tcp.port": [["programs.store.tcp.port", 15432, "the private port 15432"]],
  ...imageSources("image"),
  ...imageSources("runtime"),
  "uses": [["uses", ["db/postgres"], 'the use of "db/postgres"']],
  "standby": [["standby", true, "for a standby"]],
  "standby.wait": [["standby", { wait: false }, '"wait": false for a standby']],
  "standby.afterMs": [["standby", { afterMs: 20_000 }, '"afterMs": 20000 for a standby']],
  "standby.maxLossMs": [["standby", { maxLossMs: 900_000 }, '"maxLossMs": 900000 for a standby']],
  "standby.pauseMs": [["standby", { pauseMs: 500 }, '"pauseMs": 500 for a standby']],
  "volumes.*.source": [["volumes.files.source", "/data", 'the volume "files" from "/data"']],
  "volumes.*.backup": [["volumes.files.backup", false, '"backup": false for the volume "files"'], [
    "volumes.files.backup",
    "x",
    'a "backup" command',
  ]],
  "volumes.*.backupTimeoutMs": [["volumes.dump.backupTimeoutMs", 9, '"backupTimeoutMs": 9']],
  "queues": [
    ["queues.new", {}, 'the queue "new"'],
    ["queues.shared.maxJobs", 1, '"maxJobs": 1 for the queue "shared"'],
    ["queues.foreign.attempts", 9, '"attempts": 9 for the queue "foreign"'],
  ],
  "queues.*.to": [
    ["queues.own.to", "tax", '"to": "tax" for the queue "own"'],
    ["queues.shared.to", null, '"to": null for the queue "shared"'],
  ],
  "queues.*.transactional": [["queues.own.transactional", true, '"transactional": true']],
  "queues.*.onePhase": [["queues.own.onePhase", "db", '"onePhase": "db"']],
  "queues.*.replies": [["queues.own.replies", "success", '"replies": "success"']],
  "queues.*.topics": [["queues.own.topics", [">"], 'topic ">"'], [
    "queues.shared.topics",
    [],
    "[]",
  ]],
  "schedules": [
    ["schedules.new", { queue: "own", everyMs: 60_000 }, 'the schedule "new"'],
    ["schedules.feed.body", 1, '"body": 1 for the schedule "feed"'],
  ],
  "schedules.*.queue": [["schedules.tick.queue", "shared", 'into the queue "shared"']],
};

const FREE_FEATURES = "schema cache cache.ttlMs cache.key cache.shared";
/**
 * The fields that affect only the application itself, by prefix. Those of queues and schedules do
 * so only for a queue of its own. `name` is what the right applies to, and `environmentOf` can
 * never change. Only an admin's `formerProject` changes `project`.
 */
const FREE: Record<string, string> = {
  "": `name $schema env secrets groups groups.*.singleton volumes volumes.*.path volumes.*.perMember
    install build build.command build.outputs migrate hookTimeoutMs environments environmentOf
    literalEnv ephemeral project formerProject users volumes.*.seed volumes.*.owner volumes.*.backupProgram
    volumes.*.backup.database volumes.*.backup.directory volumes.*.backup.port`,
  "image.": "args context target",
  "runtime.": "args context target",
  "programs.*.healthcheck.": "command fromImage intervalMs retries timeoutMs",
  "volumes.*.archive.": "path flush replay",
  "programs.*.": `command workers concurrency queue protocol env maxMemory startTimeoutMs
    drainTimeoutMs stopTimeoutMs hungAfterMs minHealthyMs replace after group fenced perService
    stopSignal check checkRestartMs singleton replicas etcd tcp.primary listen user
    static static.directory static.fallback static.notFound static.headers
    entrypoint healthcheck mounts once processOne setPort stopGroup substitute umask userGroups
    volumes
    network network.names network.outbound directories directories.*.uid
    directories.*.gid directories.*.mode
    hostname secrets watch cron timeZone timeoutMs sendAhead ${FREE_FEATURES}`,
  "programs.*.perService.*.": FREE_FEATURES,
  "programs.*.http.": `health tls.certSecret tls.keySecret assets accessLog
    responseTimeoutMs idleTimeoutMs maxBodyBytes affinity stripPath upstream maintenancePage
    compress headers public`,
  "queues.*.": `attempts backoffMs maxBackoffMs runTimeoutMs leaseMs concurrency rate rate.limit
    rate.perMs groupConcurrency groupRate groupRate.limit groupRate.perMs dedupWindowMs unique
    keepIds keepResultsMs keepResultsBytes historyMs historyBytes maxJobs maxBytes maxIds`,
  "schedules.*.": "cron timeZone everyMs body priority missed overlap",
};

/** Like `CLAIMS`, but applied to `COPIED`, since a file with `copies` can have no other volume. */
const COPY_CLAIMS: Record<string, Excess> = {
  "volumes.*.copies": ["volumes.data.copies", 5, '"copies": 5'],
  "volumes.*.archive": ["volumes.data.archive", { path: "a", flush: "x", replay: "x" }, "archive"],
  "programs.*.tcp.each": ["programs.main.tcp.each", { PORT: 20 }, "the private ports after 20"],
};
const COPIED: JsonObject = {
  name: "db",
  volumes: { data: { path: "data", copies: 3, backup: "x" } },
  programs: { main: { command: "x", tcp: { port: 1, primary: "http://127.0.0.1:$PORT" } } },
};

/** Like `CLAIMS`, but applied to `IN_IMAGE`. */
const IMAGE_CLAIMS: Record<string, Excess> = {
  "names": ["names.kv", { program: "kv/kv", ports: [1] }, 'port 1 of "kv/kv"'],
  "programs.*.image": ["programs.main.image", "nginx", 'images from "docker.io/library/nginx"'],
  "names.*.program": ["names.db.program", "db/other", 'port 5432 of "db/other"'],
  "names.*.ports": ["names.db.ports", [1], 'port 1 of "db/db"'],
  "programs.*.ports": ["programs.main.ports", [81], 'port 81 of "main"'],
  "programs.*.ports[].listen": ["programs.main.ports.0.listen", 23, "for port 23"],
  "programs.*.ports[].port": ["programs.main.ports.0.port", 2223, "published port 2223"],
  "programs.*.ports[].bind": ["programs.main.ports.0.bind", "::", '2222 of "::"'],
  "programs.*.tcp.bind": ["programs.main.tcp.bind", "::", 'published port 25 of "::"'],
};
const IN_IMAGE: JsonObject = {
  name: "git",
  project: "forge",
  image: "git",
  names: { db: { program: "db/db", ports: [5432] } },
  programs: { main: { tcp: { port: 25 }, ports: [{ listen: 22, port: 2222, bind: "127.0.0.1" }] } },
};

function changed(values: Record<string, Json | undefined>, given = GRANTED): Application {
  const file = structuredClone(given);
  for (const [path, value] of Object.entries(values)) {
    const steps = path.split(".");
    const parent = steps.slice(0, -1).reduce((each, step) => each[step] as JsonObject, file);
    parent[steps.at(-1) as string] = value as Json;
  }
  // With an image, volumes need absolute paths, so the granted file's volumes would be invalid.
  if ("image" in file) delete file["volumes"];
  return readApplication(JSON.parse(JSON.stringify(file)));
}

/** A record with these releases, oldest first, of which the last is live. */
function recordOf(...all: [Application, ...Application[]]): AppRecord {
  const releases = all.map((application, at) =>
    ({ number: at + 1, application, wasLive: true }) as Release
  );
  const live = { release: all.length, secrets: {} };
  return { ...newRecord(all[0].name), releases: releases.reverse(), live };
}

const [shop, blog] = [recordOf(changed({})), recordOf(changed({}, BLOG))];

Deno.test("every field either is held to the grant, or affects only its application", () => {
  const free = Object.entries(FREE)
    .flatMap(([prefix, names]) => names.split(/\s+/).map((name) => prefix + name));
  const fields = listFields(APPLICATION_FIELDS).map(({ path }) => path);
  assertEquals(
    [...free, ...Object.keys({ ...CLAIMS, ...COPY_CLAIMS, ...IMAGE_CLAIMS })].sort(),
    fields.sort(),
  );
  for (const [path, value, claim] of Object.values(CLAIMS).flat()) {
    const file = changed({ [path]: value });
    assertThrows(() => checkGrant(shop, file, [shop, blog]), ClusterError, claim, path);
    checkGrant(recordOf(changed({}), file), file, [blog]);
  }
  for (const [claims, granted] of [[COPY_CLAIMS, COPIED], [IMAGE_CLAIMS, IN_IMAGE]] as const) {
    for (const [path, value, claim] of Object.values(claims)) {
      const file = changed({ [path]: value }, granted);
      assertThrows(() => checkGrant(recordOf(changed({}, granted)), file, []), ClusterError, claim);
    }
  }
});

Deno.test("within its grant, a file may change, move and drop things", () => {
  const file = changed({
    "env": { MUSTER_TOKEN: "x" },
    "programs.both": undefined,
    "programs.job": {
      command: "y",
      on: { ...on, zone: "a" },
      cron: "0 3 * * *",
      allow: ["call:tax"],
    },
    "programs.web.cwd": "web",
    "programs.web.envFile": "../.env",
    "programs.web.http.hosts": ["*.SHOP.test"],
    "volumes.cache": { path: "cache", perMember: true },
    "queues.own.attempts": 3,
    "schedules.tick.body": 1,
  });
  checkGrant(shop, file, [shop, blog]);
});

Deno.test("a token may change users in both directions, although that changes the members", () => {
  const one = changed({}, IN_IMAGE);
  const image = changed({ users: "image" }, IN_IMAGE);
  checkGrant(recordOf(one), image, []);
  checkGrant(recordOf(image), one, []);
});

Deno.test("a token keeps a granted standby in either form, but cannot let it lose more", () => {
  const record = recordOf(changed({ standby: true }));
  checkGrant(record, changed({ standby: { maxLossMs: 300_000 } }), []);
  const lossier = changed({ standby: { maxLossMs: 900_000 } });
  assertThrows(() => checkGrant(record, lossier, []), ClusterError, '"maxLossMs": 900000');

  const waiting = changed({ standby: { wait: true } });
  checkGrant(record, waiting, []);
  for (const standby of [{ wait: false }, { wait: true, maxLossMs: 300_000 }]) {
    assertThrows(() => checkGrant(recordOf(waiting), changed({ standby }), []), ClusterError);
  }
});

Deno.test("a token can neither open a protected site nor free its secret", () => {
  const both = { "programs.site.http.basicAuth": "A", "programs.named.http.basicAuth": "A" };
  const record = recordOf(changed(both));
  const refuses = (values: Record<string, Json | undefined>, text: string) =>
    assertThrows(() => checkGrant(record, changed({ ...both, ...values }), []), Error, text);
  refuses({ "programs.site.http.basicAuth": undefined }, "any host at port 8080");
  refuses({ "programs.site.http.basicAuth": "B" }, 'behind "basicAuth": "B"');
  refuses({ "programs.site": undefined, "programs.named": undefined }, 'removal of "basicAuth"');
  refuses({ secrets: ["A"] }, 'no program gets a secret of "basicAuth"');
});

Deno.test("a token cannot hand a protected URL to another program, but may rename its own", () => {
  const site = (http: object) => ({ command: "x", http: { port: 80, ...http } });
  const fileOf = (programs: object) => readApplication({ name: "shop", programs });
  for (const guard of [{ basicAuth: "A" }, { allowFrom: ["::1"] }, { forwardAuth: LOGIN }]) {
    const open = site({ hosts: ["*.test"] });
    const staff = site({ hosts: ["a.test", "b.test"], ...guard });
    const admin = site({ hosts: ["*.test"], path: "/admin", ...guard });
    const record = recordOf(fileOf({ open, staff, admin }));
    checkGrant(record, fileOf({ open: admin, renamed: staff, admin: open }), []);
    const attempts = [
      { open, staff },
      { open, admin },
      { open, admin, staff: site({ hosts: ["a.test"], ...guard }) },
      { open, admin, staff: site({ hosts: ["a.test", "b.test"] }) },
    ];
    for (const programs of attempts) {
      assertThrows(() => checkGrant(record, fileOf(programs), []), Error, "the removal of the");
    }
  }
});

Deno.test("a token may trust fewer proxies, unless that changes whom a site admits", () => {
  const fileOf = (http: JsonObject) => changed({ "programs.site.http": { port: 8080, ...http } });
  const check = (granted: JsonObject, changes: JsonObject) =>
    checkGrant(recordOf(fileOf(granted)), fileOf({ ...granted, ...changes }), []);
  const { trustedProxies } = BALANCED;
  const fewer = { trustedProxies: ["10.0.0.4"] };
  check({ trustedProxies }, { ...fewer, proxyProtocol: false });
  check(BALANCED, { trustedProxies: trustedProxies.toReversed() });
  assertThrows(() => check(BALANCED, { proxyProtocol: false }), Error, "the removal of any host");
  // Everybody behind 10.0.0.5 would have that address.
  for (const guard of [{ allowFrom: ["10.0.0.0/8"] }, { forwardAuth: LOGIN }] as JsonObject[]) {
    assertThrows(() => check({ trustedProxies, ...guard }, fewer), Error, '"trustedProxies"');
  }
});

Deno.test("a token keeps the trusted proxies of the live release, and adds none", () => {
  const trusting = (...ranges: string[]) =>
    changed({ "programs.site.http": { port: 8080, forward: true, trustedProxies: ranges } });
  const record = recordOf(trusting(), withIsolationMark(trusting("10.0.0.4")));
  checkGrant(record, trusting("10.0.0.4"), []);
  const wider = trusting("10.0.0.4", "10.0.0.5");
  assertThrows(() => checkGrant(record, wider, []), Error, 'the trusted proxy "10.0.0.5"');
});

Deno.test("a token cannot undo an admin's rollback to a protected release", () => {
  const admitting = (allowFrom?: string[]) =>
    changed({ "programs.site.http.allowFrom": allowFrom });
  for (const mistake of [admitting(), admitting(["::/0"]), admitting(["::1", "::2"])]) {
    const record = { ...recordOf(admitting(["::1"]), mistake), live: { release: 1, secrets: {} } };
    assertThrows(() => checkGrant(record, mistake, []), Error, "the removal of any host");
  }
});

Deno.test("a token may reorder the entries of allowFrom, but not change them", () => {
  const admitting = (...ranges: string[]) => changed({ "programs.site.http.allowFrom": ranges });
  const record = recordOf(admitting("::1", "::2"));
  checkGrant(record, admitting("::2", "::1"), []);
  for (const file of [admitting("::1"), admitting("::1", "::2", "::3")]) {
    assertThrows(() => checkGrant(record, file, []), Error, "the removal of any host");
  }
});

Deno.test("a token cannot put another server in the place of a login service", () => {
  const names = { sso: { program: "sso/sso", ports: [1] }, db: { program: "db/db", ports: [1] } };
  const main = { http: { port: 80, forwardAuth: { url: "http://SSO:1/" } } };
  const named = { ...IN_IMAGE, names, programs: { main } };
  const used = { ...GRANTED, uses: ["sso/check"] };
  const cases = [
    { file: named, changes: { "names.sso.program": "db/db" } },
    { file: named, changes: { "names.sso": undefined } },
    { file: changed({ "programs.site.http.forwardAuth": LOGIN }, used), changes: { uses: [] } },
  ] as unknown as { file: JsonObject; changes: Record<string, Json> }[];
  for (const { file, changes } of cases) {
    const record = recordOf(changed({}, file));
    assertThrows(() => checkGrant(record, changed(changes, file), []), Error, "the removal of");
  }
});

Deno.test("the grant is the latest deploy of an admin that succeeded", () => {
  const [wide, narrow] = [changed({}), changed({ "programs.both": undefined })];
  const refuses = (record: AppRecord, text: string, ...others: AppRecord[]) =>
    assertThrows(() => checkGrant(record, wide, others), ClusterError, text);
  refuses(newRecord("shop"), "An admin must make the first deploy");
  refuses(recordOf(wide, narrow), "with release 2");
  const first = recordOf(narrow);
  const failed = { number: 2, application: wide, wasLive: false } as Release;
  refuses({ ...first, releases: [failed, ...first.releases] }, "with release 1");
  const dropped = recordOf(wide, withIsolationMark(narrow));
  checkGrant(dropped, wide, [blog]);
  refuses(
    dropped,
    '"a", which blog has',
    recordOf(changed({ "programs.tax.services": ["a"] }, BLOG)),
  );
  assertThrows(() => readApplication(withIsolationMark(wide)), TypeError, "not a known field");
  assert(!needsIsolation(asWritten(withIsolationMark(wide))));
});

Deno.test("a full table of releases keeps the grant", () => {
  const large = { ...changed({}), env: { A: "a".repeat(SMALL_TABLE_BYTES / 4) } };
  const marked = withIsolationMark(large);
  const { deleted } = makeRoom(
    new Map([["shop", recordOf(large, marked, marked)]]),
    SMALL_TABLE_BYTES,
    marked,
  );
  assertEquals(deleted, ["release 2 of shop"]);
});

Deno.test("a queue stops being its own once another application has its service", () => {
  const mailer = recordOf(changed({ "programs.tax.services": ["mail"] }, BLOG));
  const file = changed({ "programs.mail": undefined, "schedules.tick.body": 1 });
  assertThrows(() => checkGrant(shop, file, [mailer]), ClusterError, '"body": 1');
});

Deno.test("a token cannot return by a path to a host that has become another application's", () => {
  const serving = (name: string, ...paths: string[]) => {
    const programs = paths.map((
      path,
      at,
    ) => [`p${at}`, { command: "x", http: { port: 80, hosts: ["a.test"], path } }]);
    return readApplication({
      name,
      programs: { [name]: { command: "x" }, ...Object.fromEntries(programs) },
    });
  };
  const check = (granted: string[], live: string[], theirs: string) => {
    const file = serving("shop", ...granted);
    const record = recordOf(file, withIsolationMark(serving("shop", ...live)));
    checkGrant(record, file, [recordOf(serving("blog", theirs))]);
  };
  check(["/a", "/b"], ["/a"], "/");
  assertThrows(() => check(["/a"], [], "/"), ClusterError, "which blog has");
  assertThrows(() => check(["/"], [], "/a"), ClusterError, "which blog has");
  assertThrows(() => check(["/", "/a"], ["/a"], "/"), ClusterError, "which blog has");
});
