import { assertEquals, assertThrows } from "@std/assert";
import { SERVICES_PER_NODE } from "../../../../lib/base/core/mod.ts";
import {
  CALLS_PER_WORKER,
  CALLS_QUEUED,
  PHASE_MAX_MS,
  PROGRAMS,
  WORKERS_PER_PROGRAM,
} from "../../../../lib/hosting/workers/limits.ts";
import { readProgram, readServices } from "../../../../lib/hosting/workers/configuration/mod.ts";

const greet = { command: ["python3", "greet.py"] };

Deno.test("a program is its command; every other field has a default", () => {
  assertEquals(readProgram("greet", greet), {
    name: "greet",
    command: ["python3", "greet.py"],
    services: ["greet"],
    cwd: undefined,
    env: {},
    after: [],
    group: undefined,
    supervision: {
      protocol: "messages",
      workers: [1, 1],
      concurrency: 1,
      queue: 256,
      startTimeoutMs: 10_000,
      drainTimeoutMs: 30_000,
      stopTimeoutMs: 5_000,
      hungAfterMs: 30_000,
      maxMemoryBytes: undefined,
    },
  });
});

Deno.test("singleton, check and stopSignal are refused where they have no meaning", () => {
  const one = { ...greet, singleton: true };
  const cases: [object, string][] = [
    [{ ...one, workers: "1..2" }, "exactly one worker"],
    [{ ...one, group: "one" }, 'use "singleton" or "group"'],
    [{ ...one, fenced: true }, "needs no fencing"],
    [{ group: "one" }, "rename this group"],
    [{ after: ["one"] }, "may run on another member"],
    [{ check: "true" }, '"protocol": "none"'],
    [{ check: "true", http: { port: 80 } }, '"health"'],
    [{ protocol: "none", checkRestartMs: 1 }, '"tcp" or "listen", or to a web program'],
    [{ stopSignal: "INT" }, '"SIGINT"'],
  ];
  for (const [fields, message] of cases) {
    const file = {
      programs: { one, p: { ...greet, ...fields } },
      groups: { one: { singleton: true } },
    };
    assertThrows(() => readServices(file), TypeError, message);
  }
});

Deno.test("workers are a number or a range, and memory has the units that people write", () => {
  const workers = (given: unknown) =>
    readProgram("p", { ...greet, workers: given }).supervision.workers;
  assertEquals([workers(3), workers("3"), workers("1..4")], [[3, 3], [3, 3], [1, 4]]);
  const memory = (maxMemory: unknown) =>
    readProgram("p", { ...greet, maxMemory }).supervision.maxMemoryBytes;
  assertEquals([memory(1_048_576), memory("300M"), memory("1.5g"), memory("2048KB")], [
    1_048_576,
    314_572_800,
    1_610_612_736,
    2_097_152,
  ]);
  // Whoever forgets the unit would have every worker replaced for ever.
  for (const tiny of [300, "300", "1023K"]) {
    assertThrows(() => memory(tiny), TypeError, "a size from 1M");
  }
});

/** What is wrong with the file, and every word that its error has to have. */
const WRONG: readonly [what: string, file: unknown, ...words: string[]][] = [
  ["no object", [], "The file is []", "expected an object"],
  ["nothing in it", { programs: {} }, "programs is {}"],
  ["nothing at all", {}, "programs is missing"],
  ["a field beside the programs", { program: {} }, "program is not a known field", '"programs"'],
  ["a field like no other", { xyz: {} }, "xyz is not a known field", "there are programs, groups"],
  [
    "a misspelt field",
    { programs: { greet: { ...greet, worker: 2 } } },
    "programs.greet.worker",
    '"workers"',
  ],
  ["no command", { programs: { greet: {} } }, "programs.greet.command"],
  ["a blank command", { programs: { a: { command: " " } } }, '" "', "an array"],
  [
    "no workers",
    { programs: { a: { ...greet, workers: 0 } } },
    "programs.a.workers is 0: ",
    "1..4",
  ],
  [
    "a value that is just short enough to be shown",
    { programs: { a: { ...greet, workers: "x".repeat(58) } } },
    `programs.a.workers is "${"x".repeat(58)}": `,
  ],
  [
    "a value that is long",
    { programs: { a: { ...greet, workers: "x".repeat(99) } } },
    `programs.a.workers is "${"x".repeat(59)}…: `,
  ],
  ["a range upside down", { programs: { a: { ...greet, workers: "4..1" } } }, '"4..1"'],
  ["a time that is none", { programs: { a: { ...greet, startTimeoutMs: "10s" } } }, '"10s"', "ms"],
  [
    "calls at once in a filter",
    { programs: { a: { ...greet, protocol: "plain", concurrency: 2 } } },
    "programs.a.concurrency is 2",
    "one call at a time",
  ],
  [
    "calls at once in what serves none",
    { programs: { a: { ...greet, protocol: "none", concurrency: 2 } } },
    "programs.a.concurrency is 2",
    "serves no calls",
  ],
  [
    "services of a program that serves nothing",
    { programs: { a: { ...greet, protocol: "none", services: ["a"] } } },
    "programs.a.services",
  ],
  ["a variable that is no text", { programs: { a: { ...greet, env: { A: 1 } } } }, 'check "A"'],
  ["a service of every node", { programs: { echo: greet } }, '"echo"', "every node"],
  [
    "one service with two configurations",
    { programs: { a: greet, b: { ...greet, services: ["a"], cache: { ttlMs: 1_000 } } } },
    "programs.b.services",
    "program a",
  ],
  [
    "a group that there is none of",
    { programs: { a: { ...greet, group: "g" } } },
    "programs.a.group",
    '{"g": {"singleton": true}}',
  ],
  [
    "a group that is no singleton",
    { programs: { a: greet }, groups: { g: { singleton: false } } },
    "groups.g.singleton is false",
  ],
  [
    "a program of a group that may outlive its node",
    {
      programs: { a: { ...greet, protocol: "none", group: "g" } },
      groups: { g: { singleton: true } },
    },
    "programs.a.group",
    "MUSTER_GROUP_TOKEN",
    "programs.a.fenced",
  ],
  ["programs in a list", { programs: [greet] }, "programs is [", "expected an object"],
  ["a program that is none", { programs: { a: "greet.py" } }, 'programs.a is "greet.py"'],
  ["a name of two words", { programs: { "a b": greet } }, '"a b" is not a valid program name'],
  ["a name that is too long", { programs: { ["x".repeat(129)]: greet } }, "1 to 128 characters"],
  [
    "an unknown protocol",
    { programs: { a: { ...greet, protocol: "http" } } },
    '"messages", "plain"',
  ],
  [
    "a folder that is none",
    { programs: { a: { ...greet, cwd: "" } } },
    "programs.a.cwd",
    "a directory",
  ],
  [
    "what is neither true nor false",
    { programs: { a: { ...greet, protocol: "none", group: "g", fenced: "yes" } } },
    'programs.a.fenced is "yes"',
    "true or false",
  ],
  [
    "no memory at all",
    { programs: { a: { ...greet, maxMemory: 0 } } },
    "programs.a.maxMemory is 0",
  ],
  ["memory of no size", { programs: { a: { ...greet, maxMemory: "much" } } }, '"much"', '"300M"'],
  ["no services", { programs: { a: { ...greet, services: [] } } }, "programs.a.services is []"],
  [
    "a service that it names twice",
    { programs: { a: { ...greet, services: ["x", "y", "x"] } } },
    'it names "x" twice',
  ],
  [
    "a variable whose name is none",
    { programs: { a: { ...greet, env: { "A=B": "1" } } } },
    "programs.a.env",
  ],
  ["after nobody", { programs: { a: { ...greet, after: ["db"] } } }, "programs.a.after", '"db"'],
  [
    "a cycle",
    { programs: { a: { ...greet, after: ["b"] }, b: { ...greet, after: ["a"] } } },
    "a after b after a",
  ],
];

for (const [what, file, ...words] of WRONG) {
  Deno.test(`a wrong file is refused with place, value and rule: ${what}`, () => {
    const { message } = assertThrows(() => readServices(file), TypeError);
    const missing = words.filter((word) => !message.toLowerCase().includes(word.toLowerCase()));
    assertEquals(missing, [], message);
  });
}

Deno.test("programs are sorted by dependency, and otherwise keep the file's order", () => {
  const programs = {
    web: { ...greet, after: ["cache", "db"] },
    cache: { ...greet, after: ["db"] },
    mail: greet,
    db: greet,
  };
  assertEquals(readServices({ programs }).map(({ name }) => name), ["db", "cache", "web", "mail"]);
});

Deno.test("a daemon serves nothing, and a filter one call at a time", () => {
  const read = (options: object) => {
    const { services, supervision: { concurrency } } = readProgram("p", { ...greet, ...options });
    return [services, concurrency];
  };
  assertEquals(read({ protocol: "none" }), [[], 1]);
  assertEquals(read({ protocol: "none", services: [] }), [[], 1]);
  assertEquals(read({ protocol: "plain" }), [["p"], 1]);
});

Deno.test("a dense dependency graph is sorted quickly", () => {
  const programs = Object.fromEntries(
    Array.from({ length: PROGRAMS }, (_, at) => {
      const after = [at - 1, at - 2].filter((each) => each >= 0).map((each) => `p${each}`);
      return [`p${at}`, { ...greet, after }];
    }),
  );
  const names = readServices({ programs }).map(({ name }) => name);
  assertEquals(names, Object.keys(programs));
});

Deno.test("every number is taken up to its bounds, and not beyond", () => {
  const table: [field: string, low: number, high: number][] = [
    ["workers", 1, WORKERS_PER_PROGRAM],
    ["concurrency", 1, CALLS_PER_WORKER],
    ["queue", 0, CALLS_QUEUED],
    ["startTimeoutMs", 1, PHASE_MAX_MS],
    ["hungAfterMs", 1, PHASE_MAX_MS],
  ];
  for (const [field, low, high] of table) {
    const read = (value: unknown) => readProgram("p", { ...greet, [field]: value }).supervision;
    for (const value of [low, high]) {
      const { [field as "queue"]: taken } = read(value);
      assertEquals(taken, field === "workers" ? [value, value] as never : value, field);
    }
    for (const value of [low - 1, high + 1, low + 0.5, "some"]) {
      assertThrows(() => read(value), TypeError, `${field} is `);
    }
  }
  const programs = (count: number) =>
    readServices({
      programs: Object.fromEntries(Array.from({ length: count }, (_, at) => [`p${at}`, greet])),
    });
  assertEquals(programs(PROGRAMS).length, PROGRAMS);
  assertThrows(() => programs(PROGRAMS + 1), TypeError, `at most ${PROGRAMS}`);
  const services = Array.from({ length: SERVICES_PER_NODE + 1 }, (_, at) => `s${at}`);
  assertEquals(readProgram("p", { ...greet, services: services.slice(1) }).services.length, 1_024);
  assertThrows(() => readProgram("p", { ...greet, services }), TypeError, "1 to 1024 services");
});

Deno.test("the top-level env is validated, and a program's own variables override it", () => {
  const programs = { a: { command: ["B=word", "a"], env: { A: "own" } }, b: { command: ["b"] } };
  const env = { A: "shared", B: "shared", C: "shared" };
  assertEquals(readServices({ env, programs }).map((plan) => plan.env), [
    { A: "own", B: "word", C: "shared" },
    env,
  ]);
  assertThrows(() => readServices({ env: { A: 1 }, programs }), TypeError, 'check "A"');
});
