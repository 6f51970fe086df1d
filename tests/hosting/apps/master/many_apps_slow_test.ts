/** More applications than fit in one frame, on simulated machines. */
import { assert, assertEquals } from "@std/assert";
import { FRAME_BYTES, type JsonObject } from "../../../../lib/base/core/mod.ts";
import { packSamples, readMemberMetrics } from "../../../../lib/base/wire/mod.ts";
import { type AppList, pageOf, wholeList } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { assertRun, DAEMON, DeployWorld } from "../deploy_world.ts";

const APPS = 70;

Deno.test("a new member gets all applications, however many replies that takes", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const env = { A: "x".repeat(FRAME_BYTES / 60) };
  const programs = { app: { ...DAEMON, minHealthyMs: 0, env } };
  for (let at = 0; at < APPS; at++) {
    const file = { name: `app${at}`, programs, install: undefined, migrate: undefined };
    assertRun(await world.deploy({ version: "v1" }, file as unknown as JsonObject), 0);
  }
  await world.add(2, "--voter", ["--deploys"]);
  const runningOn = (wanted: number) =>
    world.started.filter(({ machine, isRunning }) => machine === wanted && isRunning).length;
  const runs = (count: number) =>
    world.until(() => runningOn(2) === count, () => `${runningOn(2)} of ${count} programs run`);
  await runs(APPS);
  await world.reboot(2);
  await runs(APPS);
  await world.succeed("undeploy", "app7");
  await runs(APPS - 1);
  assertEquals(world.started.length, 3 * APPS, "a page that omits an application stops nothing");
  const { apps }: AppList = JSON.parse(await world.succeed("releases", "--json"));
  assertEquals(apps.length, APPS - 1);
});

Deno.test("a long list comes in pages that fit a frame", async () => {
  const names = Array.from({ length: 500 }, (_, at) => `app${1_000 + at}`);
  const views = names.map((name) => ({ name, notes: ["é".repeat(3_000)] }));
  const { apps } = await wholeList((_service, body) => {
    const { after } = body as { after: string };
    const page = pageOf(views.filter(({ name }) => name > after) as unknown as AppList["apps"]);
    assert(new TextEncoder().encode(JSON.stringify(page)).length < FRAME_BYTES);
    return Promise.resolve(page);
  });
  assertEquals(apps.map(({ name }) => name), names);
});

Deno.test("the metrics of 1,000 web programs fit a frame", () => {
  const metrics = Array.from({ length: 25_000 }, (_, at) => {
    const labels = { program: `shop-staging-${at % 1_000}/web`, status: `${at % 6}xx` };
    return [`muster_http_requests_per_second_${at % 25}`, at, labels];
  });
  const reply = JSON.stringify(packSamples(metrics));
  assert(reply.length < FRAME_BYTES, `${reply.length} bytes`);
  const { samples } = readMemberMetrics(JSON.parse(reply));
  assertEquals(samples.map(({ name, value, labels }) => [name, value, labels]), metrics);
});
