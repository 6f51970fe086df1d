import { assertEquals, assertStringIncludes } from "@std/assert";
import type { Message } from "../../../lib/base/core/mod.ts";
import { idOf } from "../../support/street.ts";
import { answering, type Moment, refusal, runWith } from "../played_member.ts";

const MEMBER = { phase: "member", master: idOf(0), term: 3 };
const NO_PROGRAMS = { "muster.serving": { body: { programs: [] } } };

Deno.test("the quorum timeout depends on the profile, within the time left", async () => {
  const table: [profile: string, flags: string[], withinMs: number][] = [
    ["lan", [], 700],
    ["wan", [], 2_000],
    ["lan", ["--timeout", "500ms"], 480],
    ["wan", ["--timeout", "1s", "--wait"], 980],
  ];
  for (const [profile, flags, withinMs] of table) {
    const status = { ...MEMBER, profile };
    const { code, asked } = await runWith(
      ["health", ...flags],
      answering({ status, "muster.kv": { body: null }, ...NO_PROGRAMS }),
    );
    const [, question] = asked;
    assertEquals([code, question?.["timeoutMs"], question?.["body"]], [
      ...[0, withinMs, { op: "get", key: "health" }],
    ]);
  }
});

Deno.test("health --json reports the node's state and why it is unhealthy", async () => {
  const node = { id: idOf(0), name: "node0", address: "10.0.0.0:8001" };
  const table: [status: object, code: number, health: object][] = [
    [MEMBER, 0, {
      healthy: true,
      member: true,
      master: idOf(0),
      term: 3,
      quorum: true,
      reasons: [],
    }],
    [{ ...MEMBER, engine: { kind: "etcd" } }, 0, {
      ...{ healthy: true, member: true, master: idOf(0), term: 3, quorum: true, engine: "etcd" },
      reasons: [],
    }],
    [{ phase: "joining" }, 1, {
      ...{ healthy: false, member: false, master: null, term: 0, quorum: false },
      reasons: ["node0 is joining, not a member"],
    }],
  ];
  for (const [status, code, health] of table) {
    const answer = answering({ status, "muster.kv": { body: null } });
    const run = await runWith(["health", "--json"], answer);
    assertEquals([run.code, JSON.parse(run.out)], [code, { ...node, ...health }]);
  }
});

Deno.test("health --wait retries a hung check, but fails at once if forbidden", async () => {
  const times: number[] = [];
  const status = (_: Message, { now }: Moment) => {
    times.push(now);
    return times.length === 1 ? undefined : MEMBER;
  };
  const hangs = await runWith(["health", "--wait"], answering({ status, call: { body: null } }));
  assertEquals([hangs.code, times.map((each) => Math.round(each / 100))], [0, [0, 52]]);
  const refused = answering({ status: { ...refusal("FORBIDDEN", "not you"), retryable: false } });
  const barred = await runWith(["health", "--wait"], refused);
  assertEquals([barred.code, barred.err, barred.asked.length], [4, "muster: not you", 1]);
  const silent = await runWith(["health", "--wait", "--timeout", "900ms"], () => undefined);
  assertEquals([silent.code, silent.asked.length], [1, 1]);
});

Deno.test("health --may-fail waits until a restarted node votes again", async () => {
  const voting = (count: number) => ({
    ...{ cluster: "c", master: idOf(0), term: 3 },
    members: [0, 1, 2].map((n) => ({
      ...{ id: idOf(n), name: `node${n}`, address: `10.0.0.${n}:8001`, state: "alive", tags: {} },
      ...{ role: n === 0 ? "master" : n < count ? "voter" : "learner", services: [] },
    })),
  });
  const looks: number[] = [];
  const members = (_: Message, { now }: Moment) => voting(looks.push(now) < 3 ? 1 : 3);
  const answer = answering({
    status: MEMBER,
    "muster.kv": { body: null },
    members,
    ...NO_PROGRAMS,
  });
  const waited = await runWith(["health", "--wait", "--may-fail", "1"], answer);
  assertEquals([waited.code, looks.length], [0, 3]);
  const alone = answering({ status: MEMBER, "muster.kv": { body: null }, members: voting(1) });
  const text = await runWith(["health", "--may-fail", "1"], alone);
  assertEquals(text.code, 1);
  assertStringIncludes(text.out, "without node0 nothing can be written");
  const { code, out } = await runWith(["health", "--may-fail", "1", "--json"], alone);
  const { healthy, quorum } = JSON.parse(out);
  assertEquals([code, healthy, quorum], [1, false, true]);
  const { code: usage } = await runWith(["health", "--may-fail", "some"], alone);
  assertEquals(usage, 2);
});

Deno.test("health --wait waits for the programs of a node that has come back, if it may ask", async () => {
  const looks: number[] = [];
  const program = (name: string, state: string, ...workers: string[]) => ({
    ...{ program: name, services: [name], state },
    workers: workers.map((state) => ({ state })),
  });
  const programs = (_: Message, { now }: Moment) => ({
    body: {
      programs: [
        program("greet", "running", looks.push(now) < 3 ? "starting" : "ready", "waiting"),
        program("old", "stopped"),
        program("single", "waiting"),
      ],
    },
  });
  const played = { status: MEMBER, "muster.kv": { body: null } };
  const answer = answering({ ...played, "muster.serving": programs });
  assertEquals([(await runWith(["health", "--wait"], answer)).code, looks.length], [0, 3]);
  looks.length = 0;
  assertEquals([(await runWith(["health"], answer)).code, looks.length], [0, 0]);
  const late = await runWith(["health", "--wait", "--timeout", "300ms"], answer);
  assertEquals([late.code, late.out.includes("its program greet is not ready")], [1, true]);
  const barred = answering({ ...played, "muster.serving": refusal("FORBIDDEN", "not you") });
  assertEquals((await runWith(["health", "--wait"], barred)).code, 0);
});

Deno.test("health --wait fails while a web program's port is not served", async () => {
  for (const [state, expected] of [["down", 1], ["running", 0]] as const) {
    const http = { port: 3000, traffic: { proxy: { state } } };
    const web = { program: "web", services: [], state: "running", workers: [], http };
    const answer = answering({
      status: MEMBER,
      "muster.kv": { body: null },
      "muster.serving": { body: { programs: [web] } },
    });
    const { code, out } = await runWith(["health", "--wait", "--timeout", "1s"], answer);
    assertEquals([code, out.includes("port of its program web")], [expected, expected === 1], out);
  }
});

Deno.test("health --wait fails between the crashes of a program, and plain health does not", async () => {
  const table = [
    ["running", { restarts: 1, sinceMs: 1_500 }, "has just crashed"],
    ["crash-looping", { restarts: 7, sinceMs: 15_000 }, "is crash-looping"],
    ["running", { restarts: 1, sinceMs: 15_000 }, "answers"],
    ["running", { restarts: 0, sinceMs: 1 }, "answers"],
  ] as const;
  for (const [state, worker, expected] of table) {
    const workers = [{ state: "ready", ...worker }];
    const answer = answering({
      status: MEMBER,
      "muster.kv": { body: null },
      "muster.serving": { body: { programs: [{ program: "web", services: [], state, workers }] } },
    });
    const { code, out } = await runWith(["health", "--wait", "--timeout", "1s"], answer);
    assertEquals([code, out.includes(expected)], [expected === "answers" ? 0 : 1, true], out);
    assertEquals((await runWith(["health"], answer)).code, 0);
  }
});

Deno.test("health --wait keeps its diagnosis if the node stalls in the last attempt", async () => {
  const web = { program: "web", services: [], state: "crash-looping", workers: [] };
  const replies = {
    status: MEMBER,
    "muster.kv": { body: null },
    "muster.serving": { body: { programs: [web] } },
  };
  for (const request of ["status", "muster.serving"] as const) {
    const stalling = (_: Message, { now }: Moment) => now < 1_000 ? replies[request] : undefined;
    const answer = answering({ ...replies, [request]: stalling });
    const { code, out, err } = await runWith(["health", "--wait", "--timeout", "3s"], answer);
    assertEquals([code, out.includes("web is crash-looping")], [1, true], out + err);
    const long = await runWith(["health", "--wait", "--timeout", "30s"], answer);
    assertEquals([long.code, long.out.includes("crash-looping")], [1, false], long.err);
  }
});
