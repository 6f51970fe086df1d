import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  addedUp,
  type AskedMember,
  membersServing,
  namingServices,
  serviceDocument,
  servicesOf,
  type SurveyAccess,
} from "../../../../lib/messaging/client/surveys/mod.ts";
import {
  ClusterError,
  type Json,
  type JsonObject,
  LatencyHistogram,
} from "../../../../lib/base/core/mod.ts";
import type { CalledStats, MemberStats, ServedStats } from "../../../../lib/base/wire/mod.ts";

/** A cluster of one member for each list of services; one without a list does not answer. */
function accessTo(
  offers: readonly (readonly string[] | undefined)[],
  { policy = null, programs = [], serving = { programs } }: {
    policy?: Json;
    programs?: Json;
    serving?: Json;
  } = {},
): SurveyAccess {
  const members = offers.map((_, at) => ({ id: `${at}`, name: `n${at}`, state: "alive" }));
  const served = (at: number) => {
    const services = offers[at];
    if (services === undefined) throw new ClusterError("TIMEOUT", "it took too long");
    return { served: services.map((service) => ({ service })) };
  };
  const entry = policy === null ? null : { value: policy };
  const answers: Record<string, (body: JsonObject, node: number) => Json> = {
    "muster.stats": (_, node) => served(node),
    "muster.kv": ({ key }) => ({
      ok: true,
      revision: 1,
      result: {
        entry: key === "$policy/greet" ? entry : key === "$route/sum" ? { value: {} } : null,
      },
    }),
    "muster.serving": () => serving,
  };
  return {
    timeoutMs: 1_000,
    ask: () => Promise.resolve({ members }),
    client: {
      call: ({ service, body, node }) =>
        Promise.resolve().then(() => answers[service]?.(body as JsonObject, Number(node)) ?? null),
    },
  };
}

Deno.test("an unknown service gets a suggestion, or the list of services", async () => {
  const ps = "; muster ps shows programs that are not ready";
  const table: [offers: string[], words: string][] = [
    [["greet", "sum"], 'No member offers a service "gret": did you mean "greet"?'],
    [["sum", "zip"], `No member offers a service "gret": there are sum, zip${ps}`],
    [
      Array.from({ length: 50 }, (_, at) => `s${at}`),
      `No member offers a service "gret": muster services lists all 50${ps}`,
    ],
    [[], `No member offers a service "gret"${ps}`],
  ];
  for (const [offers, words] of table) {
    const asking = () => serviceDocument(accessTo([offers]), "gret");
    const { code, message } = await assertRejects(asking, ClusterError);
    assertEquals([code, message], ["UNKNOWN_SERVICE", words]);
  }
  // A member that is silent may offer it.
  const { document, silent } = await serviceDocument(accessTo([["sum"], undefined]), "gret");
  assertEquals([document.members, silent.map(({ member }) => member.name)], [[], ["n1"]]);
});

Deno.test("the error about a routed service's variant is kept, whatever its words", async () => {
  const error = new ClusterError("UNKNOWN_SERVICE", "Nobody has variant v2");
  assertEquals(await namingServices(error, accessTo([]), "sum"), error);
  const { message } = await namingServices(error, accessTo([]), "sun");
  assertEquals(message.split(";")[0], 'No member offers a service "sun"');
});

Deno.test("a service's report has its policy and its program's description", async () => {
  const programs = [
    { program: "a", workers: [], services: ["sum"], description: "adds" },
    { program: "b", workers: [], services: ["greet"] },
    "odd",
    { program: "c", workers: [], services: ["greet"], description: "says hello" },
  ];
  const access = accessTo([["greet"], ["greet", "sum"]], { policy: { retries: 2 }, programs });
  const of = async (service: string) => {
    const { policy, description, members } = (await serviceDocument(access, service)).document;
    return [policy, description, members.length];
  };
  assertEquals(await of("greet"), [{ retries: 2 }, "says hello", 2]);
  assertEquals(await of("sum"), [null, "adds", 1]);
  for (const serving of [{ programs: [] }, null, [], { programs: 5 }]) {
    const { document } = await serviceDocument(accessTo([["sum"]], { serving }), "sum");
    assertEquals(document.description, null);
  }
});

/** What a member counted of a service whose calls all took so many milliseconds. */
function servedOf(service: string, took: number, changes: Partial<ServedStats> = {}): ServedStats {
  const latency = new LatencyHistogram();
  for (let call = 0; call < 10; call++) latency.add(took);
  return {
    service,
    replies: 10,
    failures: {},
    running: 1,
    waiting: 2,
    workers: null,
    callsPerSecond: 5,
    failuresPerSecond: 0.5,
    latency: latency.toJSON(),
    ...changes,
  };
}

function calledOf(service: string, node: string): CalledStats {
  const breakers = [{ node, state: "open", retryAfterMs: 400 }];
  return { service, retries: 0, retriesLeft: 100, breakers };
}

const [ADA, BOB, EVE] = ["ada", "bob", "eve"].map((name) => ({ id: `id of ${name}`, name })) as [
  AskedMember,
  AskedMember,
  AskedMember,
];

/** What members answered, and none was silent. */
function told(...answers: [AskedMember, ServedStats[], CalledStats[]?][]) {
  return {
    answers: answers.map(([member, served, called = []]) => {
      const answer: MemberStats = { served, called };
      return { member, answer };
    }),
    silent: [],
  };
}

Deno.test("several members' counts are summed, and their latencies merged", () => {
  const { p50Ms, p99Ms, ...sums } = addedUp([
    servedOf("a", 1),
    servedOf("a", 1),
    servedOf("a", 100),
  ]);
  assertEquals(sums, {
    workers: null,
    callsPerSecond: 15,
    failuresPerSecond: 1.5,
    running: 3,
    waiting: 6,
  });
  assert(Math.abs((p50Ms ?? 0) - 1) < 0.2 && Math.abs((p99Ms ?? 0) - 100) < 20);
  const nothing = addedUp([servedOf("a", 1, { latency: [] })]);
  assertEquals([nothing.p50Ms, nothing.p99Ms], [null, null]);
});

Deno.test("workers are counted where there are any: a handler of the node itself has none", () => {
  const workersOf = (...counts: (number | null)[]) =>
    addedUp(counts.map((workers) => servedOf("a", 1, { workers }))).workers;
  assertEquals([workersOf(null, null), workersOf(2, null, 3), workersOf(0)], [null, 5, 0]);
});

Deno.test("services stand in the order of their names, each with all who offer it", () => {
  const services = servicesOf(told(
    [BOB, [servedOf("sum", 1), servedOf("echo", 1)]],
    [ADA, [servedOf("zip", 1), servedOf("echo", 1)]],
    [EVE, []],
  ));
  assertEquals(services.map(({ service, members, running }) => [service, members, running]), [
    ["echo", [BOB, ADA], 2],
    ["sum", [BOB], 1],
    ["zip", [ADA], 1],
  ]);
});

Deno.test("members stand by name, in whatever order they answered", () => {
  const served = [servedOf("echo", 1)];
  for (const order of [[ADA, BOB, EVE], [EVE, BOB, ADA], [BOB, EVE, ADA]]) {
    const answers = told(...order.map((member): [AskedMember, ServedStats[]] => [member, served]));
    assertEquals(membersServing(answers, "echo").map(({ member }) => member), [ADA, BOB, EVE]);
  }
});

Deno.test("members that offer a service are listed by name, with the callers that send them no calls", () => {
  const serving = membersServing(
    told(
      [EVE, [servedOf("echo", 1)], [calledOf("echo", ADA.id), calledOf("sum", ADA.id)]],
      [BOB, [servedOf("sum", 1)], [calledOf("echo", EVE.id)]],
      [ADA, [servedOf("echo", 1, { running: 7 })]],
    ),
    "echo",
  );
  const open = { state: "open", retryAfterMs: 400 };
  assertEquals(serving.map(({ member, running, breakers }) => [member, running, breakers]), [
    [ADA, 7, [{ by: EVE, ...open }]],
    [EVE, 1, [{ by: BOB, ...open }]],
  ]);
});
