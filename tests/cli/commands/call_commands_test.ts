import { assertEquals } from "@std/assert";
import { idOf } from "../../support/street.ts";
import { answering, membersAnswer, refusal, runWith } from "../played_member.ts";

Deno.test("a call asks for what was typed, and prints the reply alone", async () => {
  const table: [args: string[], call: object][] = [
    [["greet"], { service: "greet", body: null }],
    [["greet", "7"], { service: "greet", body: 7 }],
    [["greet", "-"], { service: "greet", body: [1] }],
    [["ada", "greet"], { service: "greet", body: null, node: "ada" }],
    [["ada", "greet", "{}"], { service: "greet", body: {}, node: "ada" }],
    [["--any", "greet", "true"], { service: "greet", body: true }],
    [["greet", "--key", "k", "--idempotent"], {
      ...{ service: "greet", body: null, key: "k", idempotent: true },
    }],
    [["greet", "--timeout", "2s"], { service: "greet", body: null, timeoutMs: 1_990 }],
  ];
  for (const [args, call] of table) {
    const run = await runWith(["call", ...args], () => ({ body: "hi" }), { input: "[1]" });
    assertEquals(
      [run.code, run.out, run.asked],
      [0, '"hi"', [{ type: "call", ...call }]],
      `${args}`,
    );
  }
  const reply = { body: { a: [1, 2] } };
  const forms: [flags: string[], isTerminal: boolean, lines: number][] = [
    [[], false, 6],
    [[], true, 6],
    [["--json"], true, 1],
  ];
  for (const [flags, isTerminal, lines] of forms) {
    const { out } = await runWith(["call", "greet", ...flags], () => reply, { isTerminal });
    assertEquals([JSON.parse(out), out.split("\n").length], [reply.body, lines]);
  }
  const refused: [args: string[], says: string][] = [
    [
      ["ada", "greet", "--key", "k"],
      "--key chooses the member, so it cannot be combined with NODE",
    ],
    [["--any", "a", "b", "c"], 'Unexpected argument "c": --any takes no NODE'],
  ];
  for (const [args, says] of refused) {
    const { code, err, asked } = await runWith(["call", ...args], () => reply);
    assertEquals([code, err, asked], [2, `muster: ${says}`, []]);
  }
});

Deno.test("a handler's own UNKNOWN_SERVICE is not blamed on the called service", async () => {
  const view = membersAnswer({ ada: "alive" }) as { members: object[] };
  const missing = refusal("UNKNOWN_SERVICE", 'No member offers a service "mail"');
  const answer = answering({
    members: { ...view, members: view.members.map((ada) => ({ ...ada, services: ["greet"] })) },
    greet: missing,
    gret: missing,
  });
  const told = [
    ["greet", 'muster: No member offers a service "mail"'],
    ["gret", 'muster: No member offers a service "gret": did you mean "greet"?'],
  ];
  for (const [called = "", says] of told) {
    assertEquals((await runWith(["call", called], answer)).err, says);
  }
});

Deno.test("policies are set, read, deleted and listed in pages", async () => {
  const changes: [args: string[], changed: boolean, request: object, says: string][] = [
    [["set", "greet", '{"retries":1}'], true, {
      ...{ op: "set", service: "greet", policy: { retries: 1 } },
    }, "Set for greet"],
    [["set", "greet", "{}", "--json"], true, {
      ...{ op: "set", service: "greet", policy: {} },
    }, '{"service":"greet","policy":{}}'],
    [["del", "greet"], true, { op: "del", service: "greet" }, "Deleted the policy for greet"],
    [["del", "greet"], false, { op: "del", service: "greet" }, "greet had no policy"],
    [
      ["del", "greet", "--json"],
      false,
      { op: "del", service: "greet" },
      '{"service":"greet","deleted":false}',
    ],
  ];
  for (const [args, changed, body, says] of changes) {
    const run = await runWith(["policy", ...args], () => ({ body: { changed } }));
    const asked = run.asked.map((call) => [call["service"], call["body"]]);
    assertEquals([run.out, asked], [says, [["muster.policy", body]]], `${args}`);
  }
  const entry = (service: string) => ({
    ...{ key: `$policy/${service}`, value: { retries: 1 }, modRevision: 7, version: 1 },
  });
  const page = (more: boolean, ...services: string[]) => ({
    body: { ok: true, revision: 9, result: { entries: services.map(entry), more } },
  });
  const list = (...flags: string[]) => {
    const pages = [page(true, "a", "b"), page(false, "c")];
    return runWith(["policy", "list", ...flags], () => pages.shift());
  };
  const { out, asked } = await list();
  assertEquals(out.split("\n"), [
    "SERVICE  POLICY",
    ...["a", "b", "c"].map((service) => `${service}        {"retries":1}`),
  ]);
  const question = { op: "list", prefix: "$policy/", stale: true };
  assertEquals(asked.map(({ body }) => body), [
    { ...question, after: "$policy/" },
    { ...question, after: "$policy/b" },
  ]);
  assertEquals(JSON.parse((await list("--json")).out).policies.length, 3);
  const none = await runWith(["policy", "list"], () => page(false));
  assertEquals(none.out, "No service has a policy");
  for (const [flags, code, says] of [[[], 1, ""], [["--json"], 0, "null"]] as const) {
    const run = await runWith(["policy", "get", "x", ...flags], () => ({
      body: { ok: true, revision: 9, result: { entry: null } },
    }));
    assertEquals([run.code, run.out], [code, says]);
    assertEquals(run.err, code === 0 ? "" : 'muster: "x" has no policy');
  }
});

Deno.test("services and stats tell what each member counts, and who did not answer", async () => {
  const served = [{ service: "greet", replies: 3, callsPerSecond: 20, workers: 1 }];
  const called = [{ service: "mail", retries: 1, retriesLeft: 99, breakers: [] }];
  const answer = answering({
    members: membersAnswer({ ada: "alive", bob: "alive", eve: "dead" }),
    "muster.stats": ({ node }) =>
      node === idOf(0) ? { body: { served, called } } : refusal("TIMEOUT", "it is slow"),
    "muster.serving": { body: { programs: [] } },
    "muster.kv": { body: { ok: true, revision: 9, result: { entry: null } } },
  });
  const silent = "bob did not answer: it is slow";
  const services = await runWith(["services"], answer);
  assertEquals(services.out.split("\n").slice(1), [
    "greet          1        1       20         0    -    -        0        0",
    silent,
  ]);
  const one = await runWith(["services", "greet"], answer);
  assertEquals(one.out.split("\n"), [
    "policy: none",
    "MEMBER  WORKERS  CALLS/S  FAILED/S  P50  P99  RUNNING  WAITING  BREAKER",
    "ada           1       20         0    -    -        0        0  closed",
    silent,
  ]);
  const unheard = answering({
    members: membersAnswer({ ada: "alive" }),
    "muster.stats": refusal("TIMEOUT", "it is slow"),
    "muster.kv": { body: { ok: true, revision: 9, result: { entry: null } } },
  });
  const nobody = await runWith(["services", "greet"], unheard);
  assertEquals(nobody.out, "policy: none\nada did not answer: it is slow");
  const stats = await runWith(["stats"], answer);
  assertEquals(stats.out.split("\n").slice(1), [
    "ada     greet         3  0               1       20         0    -    -        0        0",
    "",
    "MEMBER  CALLS  RETRIES  RETRIES LEFT  OPEN BREAKERS",
    "ada     mail         1            99              0",
    silent,
  ]);
  const json = JSON.parse((await runWith(["stats", "--json"], answer)).out);
  assertEquals([json.members[0].member.name, json.members[0].called, json.silent[0].member.name], [
    ...["ada", called, "bob"],
  ]);
  const named = await runWith(["stats", "--node", "ada"], answer);
  assertEquals(named.asked.flatMap(({ node }) => node ?? []), [idOf(0)]);
  const all = JSON.parse((await runWith(["services", "--json"], answer)).out);
  assertEquals([all.services.length, all.silent.length], [1, 1]);
  const document = JSON.parse((await runWith(["services", "greet", "--json"], answer)).out);
  assertEquals([document.service, document.policy, document.members.length], ["greet", null, 1]);
});

Deno.test("a change of a policy or route is repeated if its reply was lost", async () => {
  const lost = refusal("UNREACHABLE", "The master has gone");
  const changes = [
    { args: ["policy", "set", "greet", "{}"], says: "Set for greet" },
    { args: ["route", "del", "greet"], says: "Deleted the route for greet" },
  ];
  for (const { args, says } of changes) {
    const answers = [lost, { body: { changed: false } }];
    const run = await runWith(args, () => answers.shift());
    assertEquals([run.code, run.out, run.asked.length], [0, says, 2]);
  }
});
