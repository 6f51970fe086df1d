import { assertEquals } from "@std/assert";
import type { Json, JsonObject } from "../../../lib/base/core/mod.ts";
import { readApplication, withDefaults } from "../../../lib/hosting/apps/config/mod.ts";
import type { ReleaseImage } from "../../../lib/hosting/apps/protocol/mod.ts";
import {
  keptPrograms,
  needsMigration,
  type PinnedRelease,
  sharedDirectory,
} from "../../../lib/hosting/apps/restarts.ts";
import { assertRun, DAEMON, DeployWorld } from "./deploy_world.ts";

/** What differs from the first release. */
interface Edit {
  readonly top?: JsonObject;
  readonly web?: JsonObject;
  readonly http?: JsonObject;
  readonly worker?: JsonObject;
  readonly files?: string;
  readonly secrets?: Record<string, number>;
  readonly workerImage?: string;
}

function releaseWith(number: number, shared: JsonObject, edit: Edit): PinnedRelease {
  const hasImage = "image" in shared;
  const http = { port: 3000, basicAuth: "LOGINS", ...edit.http };
  const web = { command: "web", http, ...hasImage && { listen: 80 }, ...edit.web };
  const own = hasImage && { image: "jobs" };
  const worker = { command: "work", protocol: "none", secrets: ["KEY"], ...own, ...edit.worker };
  const programs = { web, worker, nightly: { command: "job", cron: `0 ${number} * * *` } };
  const file = { name: "shop", programs, ...shared, ...edit.top };
  const images = {
    image: { digest: "a" } as ReleaseImage,
    programImages: { worker: { digest: edit.workerImage ?? "b" } as ReleaseImage },
  };
  const files = { id: edit.files ?? edit.workerImage ?? "files", count: 1, bytes: 1 };
  const application = withDefaults(readApplication(file));
  const secrets = { KEY: 1, LOGINS: 1, ...edit.secrets };
  return {
    release: { number, application, files, deployedSecrets: secrets, ...hasImage && images },
    secrets,
  };
}

/** What a deploy of an edit runs: the programs that restart, and the hooks. */
function effectsOf(shared: JsonObject, edit: Edit): string {
  const live = releaseWith(1, shared, {});
  const proposed = releaseWith(2, shared, edit);
  const release = { ...proposed.release, ...sharedDirectory(live, proposed) };
  const next = { ...proposed, release };
  const kept = keptPrograms(live, next);
  assertEquals(keptPrograms(next, live), kept, "a rollback keeps the same programs");
  return [
    ...["web", "worker"].filter((name) => !kept.includes(name)),
    ...release.base === undefined && release.application.install ? ["install"] : [],
    ...needsMigration(live, next) ? ["migrate"] : [],
  ].join(" ");
}

Deno.test("a deploy restarts the programs, and runs the hooks, that can see its change", () => {
  const volumes = (data: JsonObject = {}) => ({ data: { path: "data", ...data } });
  const shared = { install: "install", migrate: "migrate", volumes: volumes() };
  const everything = "web worker install migrate";
  const cases: { edit: Edit; effects: string }[] = [
    { edit: { http: { headers: { "X-A": "b" }, compress: true } }, effects: "" },
    { edit: { http: { allowFrom: ["10.0.0.0/8"], hosts: ["a.test"], port: 80 } }, effects: "" },
    { edit: { http: { domain: "shop.example.com", port: 443 } }, effects: "" },
    { edit: { secrets: { LOGINS: 2 } }, effects: "" },
    { edit: { top: { standby: true, queues: { mail: {} } } }, effects: "" },
    { edit: { top: { volumes: volumes({ backup: "dump" }) } }, effects: "" },
    { edit: { web: { minHealthyMs: 5, on: { role: "web" } } }, effects: "" },
    { edit: { http: { health: "/up" } }, effects: "web" },
    { edit: { worker: { env: { QUEUE: "mail" } } }, effects: "worker" },
    { edit: { worker: { command: "other" } }, effects: "worker" },
    { edit: { worker: { workers: 2 } }, effects: "worker" },
    { edit: { top: { migrate: "other" } }, effects: "migrate" },
    { edit: { top: { env: { ALL: "1" } } }, effects: everything },
    { edit: { top: { install: "other" } }, effects: everything },
    { edit: { top: { volumes: volumes({ path: "store" }) } }, effects: everything },
    { edit: { secrets: { KEY: 2 } }, effects: everything },
    { edit: { files: "other" }, effects: everything },
  ];
  for (const { edit, effects } of cases) {
    assertEquals(effectsOf(shared, edit), effects, JSON.stringify(edit));
  }
});

Deno.test("another version of a named backup's script does not restart Redis", () => {
  const worker = { command: ["redis-server", "--requirepass", "secret"], tcp: { port: 15_000 } };
  const withBackup = (backup: Json) => ({
    image: "db",
    volumes: { data: { path: "/data", backup } },
  });
  const live = releaseWith(1, withBackup(["sh", "-ec", "the script of 0.8.0"]), {
    worker: { ...worker, env: { MUSTER_BACKUP_PASSWORD: "secret" } },
  });
  const proposed = releaseWith(2, withBackup({ database: "redis" }), { worker });
  const release = { ...proposed.release, ...sharedDirectory(live, proposed) };
  assertEquals(keptPrograms(live, { ...proposed, release }), ["web", "worker"]);
});

Deno.test("a program in an image sees only its own image, and the files that it mounts", () => {
  const cases: { edit: Edit; effects: string }[] = [
    { edit: { web: { replicas: 2 }, worker: { replicas: 3 } }, effects: "" },
    { edit: { secrets: { KEY: 2 } }, effects: "worker migrate" },
    { edit: { top: { image: `site:1@sha256:${"a".repeat(64)}` } }, effects: "" },
    { edit: { workerImage: "c" }, effects: "worker migrate" },
    { edit: { files: "other" }, effects: "migrate" },
    { edit: { worker: { tcp: { port: 15_000 }, listen: 1 } }, effects: "web worker" },
    { edit: { top: { ephemeral: ["/cache"] } }, effects: "web worker migrate" },
  ];
  for (const { edit, effects } of cases) {
    assertEquals(effectsOf({ image: "site" }, edit), effects, JSON.stringify(edit));
  }
  const mounting = { web: { mounts: { "/etc/a": "a" } } };
  const live = releaseWith(1, { image: "site" }, mounting);
  const { release, secrets } = releaseWith(2, { image: "site" }, { ...mounting, files: "other" });
  assertEquals(keptPrograms(live, { release: { ...release, base: 1 }, secrets }), ["worker"]);
});

Deno.test("a shared directory outlasts the release that installed it", async () => {
  using world = await DeployWorld.of([["--deploys"], ["--deploys"], ["--deploys"]]);
  const deploy = (app: JsonObject, ...flags: string[]) =>
    world.deploy({ version: "v1" }, { programs: { app: { ...DAEMON, ...app } } }, ...flags);
  const starts = () => world.started.map(({ name }) => name).sort().join(" ");
  assertRun(await deploy({ replicas: 1 }), 0);
  assertEquals(starts(), "app install install install migrate");
  assertRun(await deploy({ replicas: 3 }, "--dry-run"), 0, "Not restarted: app");
  for (let minHealthyMs = 60_000; minHealthyMs < 60_007; minHealthyMs++) {
    const startedAt = world.machines.world.now;
    assertRun(await deploy({ replicas: 3, minHealthyMs }), 0, "Not restarted: app");
    assertEquals(world.machines.world.now - startedAt < 3_000, true, "nothing is watched");
  }
  assertRun(await world.run("rollback", "shop"), 0, "Not restarted: app", "release 7 is live");
  assertEquals(starts(), "app app app install install install migrate");
  await world.reboot(2);
  await world.runs("1:v1 2:v1 3:v1");
  assertEquals(world.ran("install", "v1"), [1, 2, 3]);

  const forced = await deploy({ replicas: 3 }, "--force");
  assertEquals([forced.code, forced.out.includes("Not restarted")], [0, false]);
  assertEquals(world.ran("install", "v1"), [1, 1, 2, 2, 3, 3]);
  assertEquals(world.ran("migrate", "v1").length, 2);
});

Deno.test("a secret that was set between two deploys makes the second run the hooks", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const deploy = async (minHealthyMs: number) => {
    const file = { secrets: ["KEY"], programs: { app: { ...DAEMON, minHealthyMs } } };
    assertRun(await world.deploy({ version: "v1" }, file), 0);
  };
  const set = async (value: string) => {
    const { done } = world.start(["secret", "set", "shop", "KEY"], undefined, value);
    assertRun(await world.machines.until(done), 0);
  };
  /** What has started since the last call, each with the secret that it got. */
  const starts = () =>
    world.started.splice(0).map(({ name, secrets }) => `${name} ${secrets["KEY"]}`);
  await set("first");
  await deploy(1);
  assertEquals(starts(), ["install first", "migrate first", "app first"]);
  await deploy(2);
  assertEquals(starts(), []);
  await set("second");
  assertEquals(starts(), ["app second"]);
  await deploy(3);
  assertEquals(starts(), ["install second", "migrate second", "app second"]);
  await deploy(4);
  assertEquals(starts(), []);

  // Release 2 still has the directory that was installed with the first value.
  assertRun(await world.run("rollback", "shop", "2"), 0);
  assertEquals(starts(), ["app second"]);
  await deploy(5);
  assertEquals(starts(), ["install second", "migrate second", "app second"]);
});
