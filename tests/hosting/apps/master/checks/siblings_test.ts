/**
 * An application and its environments, such as `shop` and `shop-staging`, are called siblings. They
 * must not share a cluster-wide name, such as a queue or a host name, or staging could do
 * production's work. These tests cover how shared names are found, and the deploys that are
 * refused.
 */
import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import {
  type Application,
  readApplication,
  sharedNames,
} from "../../../../../lib/hosting/apps/config/mod.ts";
import { checkSiblings } from "../../../../../lib/hosting/apps/master/checks/siblings.ts";
import type { AppRecord } from "../../../../../lib/hosting/apps/mod.ts";
import { matches } from "../../../../../lib/messaging/pubsub/fanout/mod.ts";
import { RuleRights } from "../../../../../lib/cluster/security/rules/mod.ts";
import { DESK } from "../../../../cli/simulated_machines.ts";
import { assertRun, DAEMON, DeployWorld } from "../../deploy_world.ts";

const STAGING = ["--environment", "staging"];
const V1 = { version: "v1" };

/** The parsed services.json of `shop`, with these top-level fields. */
function shopWith(fields: object): Application {
  return readApplication({ name: "shop", programs: { app: DAEMON }, ...fields });
}

/** An application with one program, which by default offers the service `tax`. */
function withTaxProgram(fields: object): Application {
  return shopWith({ programs: { tax: { command: "tax", ...fields } } });
}

/** An application that offers no service, and has one access rule, such as `call:tax`. */
function withAllowRule(text: string): Application {
  return withTaxProgram({ protocol: "none", allow: [text] });
}

function withVolumeSource(source: string): Application {
  return shopWith({ volumes: { data: { path: "data", source } } });
}

function withSchedule({ name, queue }: { name: string; queue: string }): Application {
  return shopWith({ schedules: { [name]: { queue, everyMs: 60_000 } } });
}

/** Whether two applications share a name. Also asserts that their order makes no difference. */
function shareAName(one: Application, other: Application): boolean {
  const isShared = sharedNames(one, other).length > 0;
  assertEquals(sharedNames(other, one).length > 0, isShared);
  return isShared;
}

Deno.test("two applications share a name exactly if both use it for the same kind of thing", () => {
  // Each application shares a name with all of its own group, and with none of another group.
  const groups = {
    service: [
      withTaxProgram({}),
      withAllowRule("call:tax"),
      withAllowRule("offer:t*"),
      shopWith({ queues: { a: { to: "tax" } } }),
    ],
    queue: [
      shopWith({ queues: { tax: {} } }),
      withAllowRule("consume:t*"),
      withAllowRule("enqueue:tax"),
      withSchedule({ name: "a", queue: "tax" }),
    ],
    schedule: [
      withSchedule({ name: "nightly", queue: "b" }),
      withSchedule({ name: "nightly", queue: "c" }),
    ],
    topic: [
      withAllowRule("publish:tax.paid"),
      withTaxProgram({ services: ["a"], subscribe: [{ pattern: "*.paid", group: "a" }] }),
      withTaxProgram({ services: ["b"], cache: { ttlMs: 1, on: ["tax.>"] } }),
    ],
    key: [withAllowRule("read:tax*"), withAllowRule("write:tax/rate")],
    lock: [withAllowRule("lock:tax"), withAllowRule("lock:*")],
    directory: [withVolumeSource("/mnt/shop/"), withVolumeSource("/mnt//shop/uploads")],
    directoryWithSamePrefix: [withVolumeSource("/mnt/shop-staging")],
    hostName: [
      withTaxProgram({ http: { domain: "a.test", redirectFrom: ["b.test"] } }),
      withTaxProgram({ http: { port: 80, hosts: ["B.test"], path: "/api" } }),
    ],
    port: [
      withTaxProgram({ http: { port: 80 } }),
      shopWith({ image: "tax", users: "image", programs: { tax: { http: { port: 80 } } } }),
    ],
    portOnTaggedMembers: [withTaxProgram({ http: { port: 80 }, on: { role: "staging" } })],
  };
  const all = Object.values(groups).flat();
  for (const [kind, group] of Object.entries(groups)) {
    for (const one of group) {
      assertEquals(all.filter((other) => shareAName(one, other)), group, kind);
    }
  }

  // `info` is a built-in service, so it belongs to no application.
  assert(!shareAName(withAllowRule("call:info"), withAllowRule("call:info")));
});

Deno.test("an environment cannot use a private port of its application", () => {
  const releases = [{ number: 1, application: shopWith({}) }];
  const shop = { name: "shop", live: { release: 1 }, releases, rollouts: [] };
  const environment = shopWith({ name: "shop-test", environmentOf: "shop", uses: ["shop/redis"] });
  assertThrows(
    () => checkSiblings(environment, [shop as unknown as AppRecord]),
    Error,
    "shop/redis",
  );
});

Deno.test("two topic patterns overlap exactly if some topic matches both", () => {
  const words = ["a", "ab", "b"];
  const withOneMoreWord = (topics: string[]) =>
    topics.flatMap((each) => words.map((word) => `${each}.${word}`));
  const topics = [...words, ...withOneMoreWord(words), ...withOneMoreWord(withOneMoreWord(words))];
  const commonPatterns = ["a", "a.b", "*", ">", "a.*", "a.>", "a.b.>", "ab.*"];

  // Access rules and subscriptions have different wildcards, so each kind has its own matcher.
  const publishers = [...commonPatterns, "a*", "ab*", "a.a*"].map((pattern) => ({
    file: withAllowRule(`publish:${pattern}`),
    covers: (name: string) =>
      new RuleRights([`publish:${pattern}`]).allows({ action: "publish", name }),
  }));
  const subscribers = [...commonPatterns, "*.b", "*.*.a"].map((pattern, index) => ({
    file: shopWith({ queues: { [`q${index}`]: { topics: [pattern] } } }),
    covers: (name: string) => matches(pattern, name),
  }));
  const topicUsers = [...publishers, ...subscribers];
  for (const one of topicUsers) {
    for (const other of topicUsers) {
      const expected = topics.some((topic) => one.covers(topic) && other.covers(topic));
      assertEquals(shareAName(one.file, other.file), expected, JSON.stringify([one, other]));
    }
  }
});

/** `staging` replaces the queue of `shop` with its own. `eu` inherits it, which is a conflict. */
const SHOP = {
  env: { MODE: "live" },
  queues: { mail: {} },
  environments: { staging: { queues: { mail: null, trial: {} } }, eu: {} },
};

Deno.test("staging runs beside production, and its token cannot affect production", async () => {
  using world = await DeployWorld.of([["--deploys", "--isolate"]]);
  await checkEnvironmentFlag(world);
  await deploySiblings(world);
  await checkDeployToken(world);
});

/** A misspelled or empty environment name deploys nothing, and neither does a dry run. */
async function checkEnvironmentFlag(world: DeployWorld): Promise<void> {
  assertRun(await world.deploy(V1, SHOP, "--environment", "stagign"), 2, 'mean "staging"');
  assertRun(await world.deploy(V1, SHOP, "--environment", ""), 2);
  const emptyVariable = { environment: { MUSTER_ENVIRONMENT: "" } };
  const started = world.machines.start(DESK, ["deploy", "/shop"], emptyVariable);
  assertRun(await world.machines.until(started.done), 2, "is empty");
  assertRun(await world.deploy(V1, SHOP, ...STAGING, "--dry-run"), 0, '"name": "shop-staging"');
  assertEquals(world.started, []);
}

/** Deploys `shop`, its environment `shop-staging`, and an unrelated application `shop-eu`. */
async function deploySiblings(world: DeployWorld): Promise<void> {
  assertRun(await world.deploy(V1, SHOP), 0, "deploys shop itself");
  assertRun(await world.deploy(V1, SHOP, ...STAGING), 0, 'inherits env.MODE: "live"');
  const again = await world.succeed("deploy", "/shop", ...STAGING);
  assert(again.includes("up to date") && !again.includes("inherits"), again);
  assertRun(await world.deploy(V1, SHOP, "--environment", "eu"), 1, 'with shop: the queue "mail"');
  assertRun(await world.deploy(V1, { name: "shop-eu" }), 0);
  assertRun(await world.deploy(V1, SHOP, "--environment", "eu"), 1, "is not an environment");
  assertRun(await world.deploy(V1, { name: "shop-staging" }), 1, "is an environment of shop");
  assertMatch(
    await world.succeed("releases"),
    /\nshop .*\nshop-staging .*staging of shop\nshop-eu/,
  );
  assertRun(await world.run("releases", "shop"), 0, "Other environments: shop-staging");
  assertRun(await world.run("stop", "app"), 1, "shop-staging/app");
}

/** A token for `shop-*` can deploy staging, but cannot affect production or add an environment. */
async function checkDeployToken(world: DeployWorld): Promise<void> {
  await world.succeed("role", "ci", "deploy:shop-*");
  const token = ["--token", (await world.succeed("token", "create", "--role", "ci")).trim()];
  assertRun(await world.deploy({ version: "v2" }, SHOP, ...STAGING, ...token), 0);
  assertRun(await world.deploy(V1, SHOP, ...token), 4, "deploy shop");
  assertRun(await world.deploy(V1, { name: "shop-staging" }, ...token), 1, "is an environment");
  const deployAsEnvironment = (name: string) =>
    world.deploy(V1, { name, environmentOf: "shop" }, ...token);
  assertRun(await deployAsEnvironment("shop-eu"), 1, "is not an environment");
  assertRun(await deployAsEnvironment("shop-new"), 4, "An admin must");

  // Staging drops the queue `trial`, and production starts to consume it. An admin's earlier
  // deploy allowed staging to have that queue, but a rollback must not bring it back now.
  assertRun(await deployAsEnvironment("shop-staging"), 0);
  assertRun(await world.deploy(V1, { programs: { app: { ...DAEMON, allow: ["consume:t*"] } } }), 0);
  assertRun(await world.run("rollback", "shop-staging", ...token), 1, 'has the rule "consume:t*"');
}

Deno.test("of two siblings that take a name at the same time, one is refused", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  world.write(V1, { queues: { mail: {} }, environments: { staging: {} } });
  // The two commands run on different client machines.
  const production = world.start(["deploy", "/shop"], DESK);
  const staging = world.start(["deploy", "/shop", ...STAGING], DESK + 1);
  const ended = await world.machines.until(Promise.all([production.done, staging.done]));
  assertEquals(ended.map(({ code }) => code).sort(), [0, 1]);
  assertRun(ended.find(({ code }) => code !== 0)!, 1, "Uploaded", "must not share");
});

Deno.test("deploying staging before production warns of names that both would use", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const file = { queues: { mail: {} }, environments: { staging: {} } };
  assertRun(await world.deploy(V1, file, ...STAGING), 0, 'also gives shop: the queue "mail"');
  assert(!(await world.succeed("deploy", "/shop", ...STAGING)).includes("also gives"));
  const programs = { web: { command: "web", http: { port: 80, hosts: ["shop.example.com"] } } };
  const later = await world.deploy(V1, { ...file, programs }, ...STAGING, "--dry-run");
  assertRun(later, 0, 'also gives shop: the host "shop.example.com"');
});
