import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import {
  type Application,
  readApplication,
  sharedNames,
} from "../../../lib/hosting/apps/config/mod.ts";
import { checkSiblings } from "../../../lib/hosting/apps/master/checks/siblings.ts";
import type { AppRecord } from "../../../lib/hosting/apps/mod.ts";
import { matches } from "../../../lib/messaging/pubsub/fanout/mod.ts";
import { RuleRights } from "../../../lib/cluster/security/rules/mod.ts";
import { DESK } from "../../cli/simulated_machines.ts";
import { assertRun, DAEMON, DeployWorld } from "./deploy_world.ts";

const STAGING = ["--environment", "staging"];
const V1 = { version: "v1" };

function fileOf(fields: object): Application {
  return readApplication({ name: "shop", programs: { app: DAEMON }, ...fields });
}

function program(fields: object): Application {
  return fileOf({ programs: { tax: { command: "tax", ...fields } } });
}

function rule(text: string): Application {
  return program({ protocol: "none", allow: [text] });
}

function share(one: Application, other: Application): boolean {
  const isShared = sharedNames(one, other).length > 0;
  assertEquals(sharedNames(other, one).length > 0, isShared);
  return isShared;
}

Deno.test("every way to use a cluster-wide name counts as sharing it, and no other", () => {
  const source = (source: string) => fileOf({ volumes: { data: { path: "data", source } } });
  const schedule = (name: string, queue: string) =>
    fileOf({ schedules: { [name]: { queue, everyMs: 60_000 } } });
  const groups = [
    [program({}), rule("call:tax"), rule("offer:t*"), fileOf({ queues: { a: { to: "tax" } } })],
    [
      fileOf({ queues: { tax: {} } }),
      rule("consume:t*"),
      rule("enqueue:tax"),
      schedule("a", "tax"),
    ],
    [schedule("nightly", "b"), schedule("nightly", "c")],
    [
      rule("publish:tax.paid"),
      program({ services: ["a"], subscribe: [{ pattern: "*.paid", group: "a" }] }),
      program({ services: ["b"], cache: { ttlMs: 1, on: ["tax.>"] } }),
    ],
    [rule("read:tax*"), rule("write:tax/rate")],
    [rule("lock:tax"), rule("lock:*")],
    [source("/mnt/shop/"), source("/mnt//shop/uploads")],
    [source("/mnt/shop-staging")],
    [
      program({ http: { domain: "a.test", redirectFrom: ["b.test"] } }),
      program({ http: { port: 80, hosts: ["B.test"], path: "/api" } }),
    ],
    [program({ http: { port: 80 } })],
    [program({ http: { port: 80 }, on: { role: "staging" } })],
  ];
  for (const group of groups) {
    for (const one of group) assertEquals(groups.flat().filter((each) => share(one, each)), group);
  }
  assert(!share(rule("call:info"), rule("call:info")));
  const releases = [{ number: 1, application: fileOf({}) }];
  const shop = { name: "shop", live: { release: 1 }, releases, rollouts: [] };
  const user = fileOf({ name: "shop-test", environmentOf: "shop", uses: ["shop/redis"] });
  assertThrows(() => checkSiblings(user, [shop as unknown as AppRecord]), Error, "shop/redis");
});

Deno.test("two topic patterns overlap exactly if some topic matches both", () => {
  const words = ["a", "ab", "b"];
  const longer = (topics: string[]) => topics.flatMap((each) => words.map((w) => `${each}.${w}`));
  const topics = [...words, ...longer(words), ...longer(longer(words))];
  const common = ["a", "a.b", "*", ">", "a.*", "a.>", "a.b.>", "ab.*"];
  const users = [
    ...[...common, "a*", "ab*", "a.a*"].map((pattern) => ({
      file: rule(`publish:${pattern}`),
      has: (name: string) =>
        new RuleRights([`publish:${pattern}`]).allows({ action: "publish", name }),
    })),
    ...[...common, "*.b", "*.*.a"].map((pattern, at) => ({
      file: fileOf({ queues: { [`q${at}`]: { topics: [pattern] } } }),
      has: (name: string) => matches(pattern, name),
    })),
  ];
  for (const one of users) {
    for (const other of users) {
      const expected = topics.some((topic) => one.has(topic) && other.has(topic));
      assertEquals(share(one.file, other.file), expected, JSON.stringify([one, other]));
    }
  }
});

Deno.test("an environment is deployed beside its application, and its token stays in it", async () => {
  using world = await DeployWorld.of([["--deploys", "--isolate"]]);
  const queues = { mail: {} };
  const staging = { queues: { mail: null, trial: {} } };
  const file = { env: { MODE: "live" }, queues, environments: { staging, eu: {} } };
  assertRun(await world.deploy(V1, file, "--environment", "stagign"), 2, 'mean "staging"');
  assertRun(await world.deploy(V1, file, "--environment", ""), 2);
  const unset = { environment: { MUSTER_ENVIRONMENT: "" } };
  const started = world.machines.start(DESK, ["deploy", "/shop"], unset);
  assertRun(await world.machines.until(started.done), 2, "is empty");
  assertRun(await world.deploy(V1, file, ...STAGING, "--dry-run"), 0, '"name": "shop-staging"');
  assertEquals(world.started, []);

  assertRun(await world.deploy(V1, file), 0, "deploys shop itself");
  assertRun(await world.deploy(V1, file, ...STAGING), 0, 'inherits env.MODE: "live"');
  const again = await world.succeed("deploy", "/shop", ...STAGING);
  assert(again.includes("up to date") && !again.includes("inherits"), again);
  assertRun(await world.deploy(V1, file, "--environment", "eu"), 1, 'with shop: the queue "mail"');
  assertRun(await world.deploy(V1, { name: "shop-eu" }), 0);
  assertRun(await world.deploy(V1, file, "--environment", "eu"), 1, "is not an environment");
  assertRun(await world.deploy(V1, { name: "shop-staging" }), 1, "is an environment of shop");
  assertMatch(
    await world.succeed("releases"),
    /\nshop .*\nshop-staging .*staging of shop\nshop-eu/,
  );
  assertRun(await world.run("releases", "shop"), 0, "Other environments: shop-staging");
  assertRun(await world.run("stop", "app"), 1, "shop-staging/app");

  await world.succeed("role", "ci", "deploy:shop-*");
  const token = ["--token", (await world.succeed("token", "create", "--role", "ci")).trim()];
  assertRun(await world.deploy({ version: "v2" }, file, ...STAGING, ...token), 0);
  assertRun(await world.deploy(V1, file, ...token), 4, "deploy shop");
  assertRun(await world.deploy(V1, { name: "shop-staging" }, ...token), 1, "is an environment");
  const posing = (name: string) => world.deploy(V1, { name, environmentOf: "shop" }, ...token);
  assertRun(await posing("shop-eu"), 1, "is not an environment");
  assertRun(await posing("shop-new"), 4, "An admin must");

  // Staging gives up a queue that stays in its grant, and production takes it.
  assertRun(await posing("shop-staging"), 0);
  assertRun(await world.deploy(V1, { programs: { app: { ...DAEMON, allow: ["consume:t*"] } } }), 0);
  assertRun(await world.run("rollback", "shop-staging", ...token), 1, 'has the rule "consume:t*"');
});

Deno.test("of two siblings that take a name at the same time, one is refused", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  world.write(V1, { queues: { mail: {} }, environments: { staging: {} } });
  const runs = [[], STAGING]
    .map((flags, at) => world.start(["deploy", "/shop", ...flags], DESK + at).done);
  const ended = await world.machines.until(Promise.all(runs));
  assertEquals(ended.map(({ code }) => code).sort(), [0, 1]);
  assertRun(ended.find(({ code }) => code !== 0)!, 1, "Uploaded", "must not share");
});

Deno.test("an environment that is deployed first says which names it takes", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const file = { queues: { mail: {} }, environments: { staging: {} } };
  assertRun(await world.deploy(V1, file, ...STAGING), 0, 'also gives shop: the queue "mail"');
  assert(!(await world.succeed("deploy", "/shop", ...STAGING)).includes("also gives"));
  const programs = { web: { command: "web", http: { domain: "shop.example.com" } } };
  const later = await world.deploy(V1, { ...file, programs }, ...STAGING, "--dry-run");
  assertRun(later, 0, 'also gives shop: the host "shop.example.com"');
});
