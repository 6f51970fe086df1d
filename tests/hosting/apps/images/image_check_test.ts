/** Tests how an image's own `HEALTHCHECK` is read, and combined with a program's fields. */
import { assertEquals, assertThrows } from "@std/assert";
import {
  processOptionsOf,
  withImageCheck,
} from "../../../../lib/hosting/apps/agent/image_process.ts";
import { programsOf, readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import { describeImage } from "../../../../lib/hosting/apps/images/documents.ts";
import { checkRequestedImages } from "../../../../lib/hosting/apps/master/requests/release_image.ts";
import { healthNotes } from "../../../../lib/hosting/apps/master/status/warnings.ts";
import { type AppRequest, withoutCheck } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { replicaObstacle } from "../../../../lib/hosting/apps/rollout/replicas.ts";

const SECOND = 1e9;
const ASKS = { healthcheck: { fromImage: true } };
const TIMED = {
  Test: ["CMD", "ping", "$PORT"],
  Interval: 10 * SECOND,
  Timeout: 2 * SECOND,
  StartPeriod: 300 * SECOND,
  Retries: 5,
};

function imageWith(config: object): ReturnType<typeof describeImage> {
  const known = {
    source: "docker.io/library/a:1",
    digest: `sha256:${"0".repeat(64)}`,
    architecture: "amd64",
    layers: [["0".repeat(64), 1] as const],
  };
  return describeImage(known, { os: "linux", architecture: "amd64", config });
}

function applicationWith(main: object): ReturnType<typeof readApplication> {
  return readApplication({ name: "a", image: "a:1", programs: { main } });
}

Deno.test("a program's fields override its image's check one by one", () => {
  const docker = { intervalMs: 30_000, timeoutMs: 30_000, retries: 3, startTimeoutMs: 120_000 };
  const timed = { intervalMs: 10_000, timeoutMs: 2_000, retries: 5, startTimeoutMs: 350_000 };
  const command = ["ping", "$PORT"];
  const shell = ["bash", "-c"];
  const cases = [
    { program: ASKS, config: { Healthcheck: TIMED }, expected: { ...timed, command } },
    {
      program: { healthcheck: { fromImage: true, retries: 1 } },
      config: { Healthcheck: TIMED },
      expected: { ...timed, command, retries: 1, startTimeoutMs: 310_000 },
    },
    {
      program: { healthcheck: { fromImage: true, command: "own" }, startTimeoutMs: 9 },
      config: { Healthcheck: TIMED, Shell: shell },
      expected: { ...timed, command: "own", shell, startTimeoutMs: 9 },
    },
    {
      program: ASKS,
      config: { Healthcheck: { Test: ["CMD-SHELL", "a || b"], Interval: 0, Retries: "many" } },
      expected: { ...docker, command: "a || b" },
    },
    {
      program: { healthcheck: "own" },
      config: { Healthcheck: TIMED, Shell: shell },
      expected: { ...docker, command: "own", intervalMs: 5_000, timeoutMs: 5_000 },
    },
    { program: ASKS, config: { Healthcheck: { ...TIMED, Test: ["NONE"] } } },
    { program: ASKS, config: {} },
    { program: { protocol: "none" }, config: { Healthcheck: TIMED } },
  ];
  for (const { program, config: given, expected } of cases) {
    const application = applicationWith(program);
    const { config } = imageWith(given);
    const plan = withImageCheck(application, config, programsOf(application)[0]!.plan);
    const use = { program: "main", isWorker: true, listen: 80 };
    const { healthcheck: command, shell } = processOptionsOf(application, config, use);
    const { intervalMs, timeoutMs, retries } = plan.healthcheck ?? {};
    const { startTimeoutMs } = plan.supervision;
    const actual = (plan.healthcheck ?? command) &&
      { command, ...shell && { shell }, intervalMs, timeoutMs, retries, startTimeoutMs };
    assertEquals<unknown>(actual, expected, JSON.stringify({ program, given }));
  }
});

Deno.test("only a program that asks needs a record of the check", () => {
  const image = imageWith({ Healthcheck: TIMED });
  const deploy = (program: object, image: object) =>
    checkRequestedImages({ op: "deploy", image } as AppRequest<"deploy">, applicationWith(program));
  deploy(ASKS, image);
  deploy({ healthcheck: "own" }, withoutCheck(image));
  assertThrows(() => deploy(ASKS, withoutCheck(image)), Error, "was not recorded");
  assertThrows(() => applicationWith({ healthcheck: { fromImage: false } }), TypeError, "true");
});

Deno.test("a site whose image turns out to have no check is noted as unchecked", () => {
  const application = applicationWith({ ...ASKS, http: { port: 80 }, listen: 80 });
  assertEquals(healthNotes(application, { image: imageWith({}) }).length, 1);
  assertEquals(healthNotes(application, { image: imageWith({ Healthcheck: TIMED }) }), []);
});

Deno.test("a deploy waits for a replica through its image's start period", () => {
  const application = applicationWith({ ...ASKS, replicas: 1 });
  const release = { number: 1, application, image: imageWith({ Healthcheck: TIMED }) };
  const placements = { 1: { main: { members: [{ id: "ada" }] } } };
  const members = [{ id: "ada", state: "switched", isTrusted: true }];
  const obstacleAfter = (waitedMs: number) =>
    replicaObstacle(
      { rollouts: [], releases: [release], placements } as never,
      { kind: "deploy", from: null, to: { release: 1 }, members } as never,
      { waitedMs, member: () => ({ tags: {}, isPresent: true, report: undefined }) },
    )?.type;
  assertEquals([350_000, 500_000].map(obstacleAfter), ["wait", "unproven"]);
});
