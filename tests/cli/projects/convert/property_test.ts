import { assert, assertEquals } from "@std/assert";
import {
  type JsonObject,
  type Random,
  randomBelow,
  sample,
  SeededRandom,
} from "../../../../lib/base/core/mod.ts";
import { SERVICE_RULES } from "../../../../lib/cli/projects/model/key_rules.ts";
import { OPTION_NAMES } from "../../../../lib/cli/projects/model/service_options.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import { bind, convert, type Example, local, visibleText, volume } from "./examples.ts";

const SEEDS = 400;
const SECRET = "s3cr3t";
const NAMES = ["web", "db", "migrate", "constructor", "A.b", "x".repeat(70)];
const KEYS = [...SERVICE_RULES.keys()].flatMap((path) => path.split("."));
const SCALARS = [null, true, false, 0, -1, 80, 1e30, "", "/", "..", "db", "1-99999", "\0", "${A}"];

function pick<T>(random: Random, items: readonly T[]): T {
  return items[randomBelow(random, items.length)] as T;
}

function junk(random: Random): unknown {
  const kind = randomBelow(random, 4);
  if (kind === 0) return [junk(random), junk(random)];
  if (kind > 1) return pick(random, SCALARS);
  return {
    [pick(random, [pick(random, KEYS), "tls", "bind", "toString", "__proto__"])]: junk(random),
  };
}

function randomService(random: Random, names: readonly string[]): JsonObject {
  const other = pick(random, names);
  const secret = () =>
    pick(random, [SECRET, `--a=${SECRET}`, `x://u:${SECRET}@${other}:81`, `'\n${SECRET}$`]);
  const settings = {
    image: pick(random, ["postgres:17", "redis"]),
    build: { context: local("."), args: { A: secret() } },
    environment: { A: secret(), "a.b": secret(), DB_PASSWORD: secret(), DB_HOST: other },
    command: [pick(random, ["sh", "run"]), "-c", secret()],
    entrypoint: [secret()],
    healthcheck: { test: [pick(random, ["CMD", "CMD-SHELL"]), secret()] },
    volumes: sample(random, [
      volume("a", "/a"),
      volume("", "/a/b"),
      bind(".env", "/e"),
      bind(".", "/app"),
    ], 2),
    secrets: [{ source: "pw" }],
    depends_on: { [other]: { condition: pick(random, ["", "service_completed_successfully"]) } },
    ports: [{ target: 80 }],
    restart: "no",
  };
  return Object.fromEntries(sample(random, Object.entries(settings), 5));
}

function randomExample(random: Random, hasJunk: boolean): Example {
  const names = sample(random, NAMES, 1 + randomBelow(random, 4));
  const byService = <T>(make: () => T) => Object.fromEntries(names.map((name) => [name, make()]));
  const junkFor = (keys: readonly string[]) =>
    Object.fromEntries(sample(random, keys, hasJunk ? 4 : 0).map((key) => [key, junk(random)]));
  return {
    services: byService(() => ({ ...randomService(random, names), ...junkFor(KEYS) })),
    options: byService(() => randomBelow(random, 10) > 0 && junkFor(OPTION_NAMES)),
    top: { secrets: { pw: { content: SECRET } } },
    paths: {
      ".env": { kind: "file", text: SECRET },
      ".": { kind: "directory", files: { ".env": SECRET } },
    },
    variables: byService(() => ({
      environment: ["A", "a.b"],
      buildArgs: ["A"],
      command: [2],
      entrypoint: [0],
      healthcheck: [1],
    })),
    hosts: pick(random, [undefined, []]),
    images: pick(random, [{}, byService(() => ({ ports: [80], volumes: ["/data"] }))]),
  };
}

/** Returns whether the example converts. */
function checkExample(example: Example): boolean {
  const conversion = convert(example);
  assert(!visibleText(conversion).toLowerCase().includes(SECRET), "a secret is visible");
  if (conversion.findings.some(({ kind }) => kind === "refused")) return false;
  const earlier: string[] = [];
  for (const { name, file, needs, secrets } of conversion.applications) {
    readApplication(file);
    assert(needs.every((need) => earlier.includes(need)), "an application precedes its needs");
    assert(Object.keys(secrets).every((secret) => JSON.stringify(file).includes(`"${secret}"`)));
    earlier.push(name);
  }
  const services = Object.fromEntries(Object.entries(example.services).reverse());
  assertEquals(visibleText(convert({ ...example, services })), visibleText(conversion));
  return true;
}

Deno.test("no project makes the conversion throw or show a secret", () => {
  let converted = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    try {
      converted += Number(checkExample(randomExample(new SeededRandom(seed), seed % 2 === 0)));
    } catch (cause) {
      throw new Error(`Seed ${seed} failed`, { cause });
    }
  }
  assert(converted > SEEDS / 10, `only ${converted} projects convert`);
});
