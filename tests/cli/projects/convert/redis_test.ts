/** How a Compose project's Redis saves its data, and is backed up. */
import { assertEquals, assertMatch } from "@std/assert";
import { convert, valueAt } from "./examples.ts";
import { OFFICIAL, redisExample, type RedisService } from "./redis_examples.ts";

const CONF = ["redis-server", "/etc/redis.conf"];

Deno.test("a Redis with a standby gets an append-only file, unless its settings say how to save", () => {
  const rows: (RedisService & { outcome: "turned on" | "has one" | "rare" | "noted" })[] = [
    { outcome: "turned on" },
    { service: { image: "valkey/valkey:8" }, outcome: "turned on" },
    { service: { command: ["--requirepass", "secret"] }, outcome: "turned on" },
    { service: { command: ["redis-server", "--dir", "/data/db"] }, outcome: "turned on" },
    { service: { command: ["sh", "-c", 'redis-server --port "$P"\n'] }, outcome: "turned on" },
    { service: { command: CONF }, conf: "# appendonly yes\nmaxmemory 1gb", outcome: "turned on" },
    { service: { command: ["/etc/redis.conf"] }, conf: "port 6379", outcome: "turned on" },
    { service: { command: CONF }, conf: "appendonly yes", outcome: "has one" },
    { service: { command: ["--appendonly", "yes"] }, outcome: "has one" },
    { service: { command: ["sh", "-c", 'redis-server --appendonly "yes"'] }, outcome: "has one" },
    { service: { environment: { REDIS_ARGS: "--appendonly yes" } }, outcome: "has one" },
    { service: { image: "bitnami/redis" }, outcome: "has one" },
    { service: { command: ["redis-cli", "ping"] }, outcome: "has one" },
    { service: { command: ["--save", "60", "1"] }, outcome: "rare" },
    { service: { command: ["--appendonly", "no"] }, outcome: "rare" },
    { service: { command: CONF }, conf: 'SAVE ""', outcome: "rare" },
    { service: { environment: { VALKEY_EXTRA_FLAGS: "--save 60 1" } }, outcome: "rare" },
    {
      service: { image: "bitnami/redis", environment: { REDIS_AOF_ENABLED: "no" } },
      outcome: "rare",
    },
    { standby: false, outcome: "rare" },
    { service: { command: CONF }, outcome: "noted" },
    { service: { command: CONF }, conf: "include /etc/more", outcome: "noted" },
    { service: { command: ["--dbfilename", "own.rdb"] }, outcome: "noted" },
    { service: { command: ["--dir", "/elsewhere"] }, outcome: "noted" },
    { service: { command: ["sh", "-c", "redis-server & wait"] }, outcome: "noted" },
    { service: { command: ["sh", "-c", "cd db; redis-server"] }, outcome: "noted" },
    { image: { ...OFFICIAL, entrypoint: ["redis-server"], cmd: [] }, outcome: "noted" },
    { service: { image: "dragonflydb/dragonfly" }, image: {}, outcome: "noted" },
  ];
  for (const { outcome, ...row } of rows) {
    const { applications: [app], services: [service], findings } = convert(redisExample(row));
    const actual = {
      isTurnedOn: JSON.stringify(app?.file["programs"]).includes("muster.rdb"),
      savesRarely: service?.savesRarely,
      isNoted: findings.some(({ text }) => /in memory|append-only/.test(text)),
      isRefused: findings.some(({ kind }) => kind === "refused"),
    };
    assertEquals(actual, {
      isTurnedOn: outcome === "turned on",
      savesRarely: outcome === "rare" || outcome === "noted",
      isNoted: outcome === "noted",
      isRefused: false,
    }, JSON.stringify(row));
  }
});

Deno.test("only the deploy that gives a running Redis its append-only file says so", () => {
  const deploy = (standby: boolean, live?: Record<string, unknown>) =>
    convert({ ...redisExample({ standby }), liveFiles: { "shop-cache": live } });
  const first = deploy(true, deploy(false).applications[0]?.file);
  assertMatch(JSON.stringify(first.findings), /gets an append-only file/);
  assertEquals(deploy(true, first.applications[0]?.file).findings, []);
});

Deno.test("a Redis with a configuration file is backed up by name, if a backup can log in", () => {
  const rows = [
    { conf: "requirepass secret\ndir ./\nappendonly yes", backup: { database: "redis" } },
    { conf: 'port 1\nport 7000\ndir "/data"', backup: { database: "redis", port: 7000 } },
    { conf: "port 1", flags: ["--port", "7000"], backup: { database: "redis", port: 7000 } },
    { conf: 'rename-command CONFIG ""' },
    { conf: "user default off" },
    { conf: 'save ""\nmaxmemory 1gb' },
    { conf: "dir /elsewhere" },
    {},
  ];
  for (const { conf, flags = [], backup } of rows) {
    const service = { command: [...CONF, ...flags], expose: ["7000"] };
    const { applications: [app] } = convert(redisExample({ service, conf, standby: false }));
    assertEquals(valueAt(app?.file, "volumes.data.backup"), backup, conf);
  }
});
