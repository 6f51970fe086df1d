import {
  type Json,
  type JsonObject,
  type Random,
  randomBelow,
  sample,
} from "../../../../lib/base/core/mod.ts";
import { executableOf, plansOf, type Programs } from "./simulated_member.ts";

/** How a field is varied, or why it is not. */
export type FieldChange =
  | { readonly values: readonly Json[]; readonly keepsWorkers?: true }
  | { readonly omitted: string };

const NAMES = ["a", "b", "c", "d"];
const PORTS = [80, 81];
const HOSTS = [["x.test"], ["y.test"], ["x.test", "y.test"], ["*.test"], ["z.test"]];
const SCHEMA = { type: "null" };

/**
 * Every field of a program, with values to change it to. A change replaces the program's workers,
 * unless the field `keepsWorkers`. Fields inside another are varied with it, except in `http`.
 */
export const FIELD_CHANGES: Readonly<Record<string, FieldChange>> = {
  "command": { values: [["--verbose"], ["--quiet"]] },
  "services": { values: [["s"], ["t"], ["s", "t"], ["a"], ["b", "s"]] },
  "workers": { values: [1, 2, 3, "1..3", "2..4"], keepsWorkers: true },
  "concurrency": { values: [2, 4] },
  "sendAhead": { values: [true] },
  "queue": { values: [64, 128] },
  "protocol": { values: ["plain", "none"] },
  "cwd": { values: ["one", "two"] },
  "env": { values: [{ MODE: "one" }, { MODE: "two" }] },
  "envFile": { values: ["one.env", "two.env"] },
  "allow": { values: [["consume:mail"], ["call:s"]] },
  "maxMemory": { values: ["100M", "200M"] },
  "startTimeoutMs": { values: [9_000, 12_000] },
  "drainTimeoutMs": { values: [1_000, 4_000] },
  "stopTimeoutMs": { values: [1_000, 7_000] },
  "stopSignal": { values: ["SIGINT"] },
  "check": { omitted: "its processes would count as workers" },
  "checkRestartMs": { omitted: "it needs `check`" },
  "singleton": { omitted: "it switches as a `group` with `replace` does" },
  "hungAfterMs": { values: [5_000, 20_000] },
  "minHealthyMs": { values: [0, 1_500, 3_000], keepsWorkers: true },
  "replace": { values: ["stop-first"] },
  "after": { values: NAMES.map((name) => [name]), keepsWorkers: true },
  "group": { values: ["g", "h"] },
  "fenced": { values: [true], keepsWorkers: true },
  "schema": { values: [SCHEMA] },
  "cache": { omitted: "a cached reply would hide which version serves" },
  "subscribe": { values: [["news"], ["alerts"]] },
  "perService": { values: [{ s: { schema: SCHEMA } }] },
  "on": { omitted: "it only adds or removes a program on a member" },
  "replicas": { omitted: "it only adds or removes a program on a member" },
  "etcd": { omitted: "an open cluster has no store for it" },
  "secrets": { omitted: "an open cluster has none; a new value is a `deploy` of its programs" },
  "cron": { omitted: "such a program has no workers to switch" },
  "timeZone": { omitted: "it needs `cron`" },
  "timeoutMs": { omitted: "it needs `cron`" },
  "watch": { omitted: "it only decides when `muster dev` switches" },
  "tcp": { omitted: "only a deployed application has private ports" },
  "http": { values: PORTS.map((port) => ({ port })) },
  "http.port": { values: PORTS },
  "http.bind": { values: ["0.0.0.0", "10.0.0.1"] },
  "http.hosts": { values: HOSTS },
  "http.health": { values: ["/up", "/ready"] },
  "http.tls": { omitted: "the simulated sockets have no TLS" },
  "http.trustedProxies": { values: [["10.0.0.0/8"]] },
  "http.assets": { omitted: "only a deployed application has other releases" },
  "http.forward": { omitted: "only a deployed application has forwarders" },
  "http.path": { omitted: "the simulated clients ask only for /" },
  "http.stripPath": { omitted: "it needs a path" },
  "http.redirectFrom": { omitted: "a redirect reaches no worker" },
  "http.upstream": { omitted: "the simulated workers speak HTTP/1.1" },
  "http.maintenancePage": { omitted: "only a deployed application has maintenance" },
  "http.basicAuth": { omitted: "only a deployed application has secrets" },
  "http.public": { omitted: "only a deploy reads it" },
  "http.allowFrom": { omitted: "the simulated proxy admits everybody" },
  "http.forwardAuth": { omitted: "the simulated proxy admits everybody" },
  "http.proxyProtocol": { omitted: "the simulated clients have no load balancer" },
  "http.compress": { omitted: "loading it and starting its threads take real time" },
  "http.headers": { values: [{ "X-Frame-Options": "DENY" }] },
  "http.domain": { omitted: "it stands for other fields" },
  "listen": { omitted: "only a deployed application has an image" },
  "ports": { omitted: "only a deployed application has an image" },
  "network": { omitted: "only a deployed application has an image" },
  "mounts": { omitted: "only a deployed application has an image" },
  "entrypoint": { omitted: "only a deployed application has an image" },
  "healthcheck": { omitted: "only a deployed application has an image" },
  "setPort": { omitted: "only a deployed application has an image" },
  "stopGroup": { omitted: "only a deployed application has an image" },
  "processOne": { omitted: "only a deployed application has an image" },
  "umask": { omitted: "only a deployed application has an image" },
  "substitute": { omitted: "only a deployed application has an image" },
  "once": { omitted: "only a deployed application has a rollout" },
  "user": { omitted: "only a deployed application has an image" },
  "hostname": { omitted: "only a deployed application has an image" },
  "directories": { omitted: "only a deployed application has an image" },
  "userGroups": { omitted: "only a deployed application has an image" },
  "image": { omitted: "only a deployed application has an image" },
  "volumes": { omitted: "only a deployed application has an image" },
  "static": { omitted: "only a deployed application has static sites" },
  "http.http2": { omitted: "the simulated sockets have no TLS" },
  "http.affinity": { values: ["address"] },
  "http.idleTimeoutMs": { values: [620_000] },
  "http.maxBodyBytes": { values: [1_000_000] },
  "http.accessLog": { values: [true] },
  "http.responseTimeoutMs": { values: [2_000, 20_000] },
  "http.shutdownDelayMs": { values: [500] },
};

/** The fields that decide how a program is replaced. They are changed more often. */
const DECISIVE = [
  ...["protocol", "http", "group", "replace", "services", "workers", "after"],
  ...["http.port", "http.hosts"],
];

type Edit = (random: Random, programs: Programs, name: string) => Programs;

const EDITS: readonly Edit[] = [
  ...[Object.keys(FIELD_CHANGES), DECISIVE].flatMap((fields) => Array(3).fill(changeOneOf(fields))),
  (random, programs) => ({ [pick(random, NAMES)]: newProgram(random), ...programs }),
  (_random, programs, name) => without(programs, name),
  function rename(random, programs, name) {
    const program = programs[name]!;
    const isCalled = ["service", "filter"].includes(executableOf(program));
    const renamed = { ...isCalled && { services: [name] }, ...program };
    return { ...without(programs, name), [pick(random, NAMES)]: renamed };
  },
  // Ports, host names or services move between two programs.
  function swap(random, programs, name) {
    const other = pick(random, Object.keys(programs));
    const field = programs[name]!["http"] === undefined ? "services" : "http";
    const valueOf = (name: string): Json | undefined =>
      field in programs[name]! || field === "http" ? programs[name]![field] as Json : [name];
    return {
      ...programs,
      [name]: withField(programs[name]!, field, valueOf(other)),
      [other]: withField(programs[other]!, field, valueOf(name)),
    };
  },
];

export function pick<T>(random: Random, values: readonly T[]): T {
  return values[randomBelow(random, values.length)]!;
}

/** A valid file, and another that is a few edits away. */
export function generatePair(random: Random): { old: Programs; next: Programs } {
  const first = untilValid(() => {
    const names = sample(random, NAMES, 1 + randomBelow(random, 3));
    return Object.fromEntries(names.map((name) => [name, newProgram(random)]));
  });
  const old = edited(random, first, randomBelow(random, 4));
  return { old, next: edited(random, old, 1 + randomBelow(random, 4)) };
}

function edited(random: Random, programs: Programs, edits: number): Programs {
  if (edits === 0) return programs;
  const next = untilValid(() => {
    const result = pick(random, EDITS)(random, programs, pick(random, Object.keys(programs)));
    return JSON.stringify(result) === JSON.stringify(programs) ? {} : result;
  });
  return edited(random, next, edits - 1);
}

function untilValid(generate: () => Programs): Programs {
  while (true) {
    const programs = generate();
    if (isValid(programs)) return programs;
  }
}

function newProgram(random: Random): JsonObject {
  const web = { http: { port: pick(random, PORTS), hosts: pick(random, HOSTS), health: "/up" } };
  const kinds = [{}, {}, { protocol: "plain" }, { protocol: "none" }, { http: { port: 80 } }];
  let program: JsonObject = pick<JsonObject>(random, [...kinds, web, web]);
  const chances = { group: 0.2, replace: 0.25, workers: 0.3, minHealthyMs: 0.9, after: 0.3 };
  for (const [field, chance] of Object.entries(chances)) {
    if (random.next() >= chance) continue;
    program = withField(program, field, pick(random, valuesOf(field)));
  }
  return program;
}

function changeOneOf(fields: readonly string[]): Edit {
  return (random, programs, name) => {
    const field = pick(random, fields);
    const value = pick(random, [...valuesOf(field), undefined]);
    return { ...programs, [name]: withField(programs[name]!, field, value) };
  };
}

function valuesOf(field: string): readonly Json[] {
  const change = FIELD_CHANGES[field]!;
  return "values" in change ? change.values : [];
}

/** Sets or deletes a field, and adjusts those that the reader requires to agree with it. */
export function withField(program: JsonObject, field: string, value: Json | undefined): JsonObject {
  const [outer = "", inner] = field.split(".");
  if (inner !== undefined) {
    const fields = program[outer] as JsonObject | undefined;
    return fields === undefined ? program : { ...program, [outer]: set(fields, inner, value) };
  }
  let result = set(program, field, value);
  if (value !== undefined && field === "http") result = without(result, "protocol");
  if (value !== undefined && field === "protocol") result = without(result, "http");
  if (["service", "filter"].includes(executableOf(result))) return result;
  result = without(result, "services");
  return result["group"] === undefined ? result : { ...result, fenced: true };
}

function set(fields: JsonObject, field: string, value: Json | undefined): JsonObject {
  return value === undefined ? without(fields, field) : { ...fields, [field]: value };
}

export function without<T>(
  fields: Readonly<Record<string, T>>,
  ...names: string[]
): Record<string, T> {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => !names.includes(name)));
}

/** Whether the reader accepts a file, and no two of its programs have the same site or service. */
export function isValid(programs: Programs): boolean {
  try {
    const plans = plansOf(runnable(programs, () => "v1"));
    const sites = plans.flatMap(({ http }) =>
      http === undefined ? [] : (http.hosts ?? [""]).map((host) => `${host}:${http.port}`)
    );
    // The guarantees expect each answer from one program.
    const claims = [...sites, ...plans.flatMap(({ services }) => services)];
    return plans.length > 0 && new Set(claims).size === claims.length;
  } catch (error) {
    if (error instanceof TypeError) return false;
    throw error;
  }
}

/** Whether two versions of a program differ in a field that needs new workers. */
export function needsNewWorkers(old: JsonObject, next: JsonObject): boolean {
  const kept = Object.keys(FIELD_CHANGES).filter((name) => "keepsWorkers" in FIELD_CHANGES[name]!);
  const essence = (program: JsonObject) =>
    JSON.stringify(Object.entries(without(program, ...kept)).toSorted());
  return essence(old) !== essence(next);
}

/**
 * Gives each program its executable, before the arguments in `command`, and the version that its
 * processes answer with.
 */
export function runnable(
  programs: Programs,
  versionOf: (name: string) => string | undefined,
): Programs {
  return Object.fromEntries(
    Object.entries(programs).map(([name, program]) => {
      const version = versionOf(name);
      return [name, {
        ...program,
        command: [executableOf(program), name, ...program["command"] as string[] ?? []],
        env: { ...program["env"] as JsonObject, ...version !== undefined && { VERSION: version } },
      }];
    }),
  );
}
