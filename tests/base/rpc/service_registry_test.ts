import { assertEquals, assertThrows } from "@std/assert";
import {
  ClusterError,
  type Json,
  type Need,
  SERVICE_NAME_CHARACTERS,
  SERVICES_PER_NODE,
} from "../../../lib/base/core/mod.ts";
import { CALLS_PER_LINK, SERVICES_COUNTED } from "../../../lib/base/rpc/limits.ts";
import {
  type CallContext,
  type CallTracer,
  type HandleOptions,
  type RpcHooks,
  ServedCall,
  type ServiceCounts,
  type ServiceLoad,
  ServiceRegistry,
  type SystemServices,
} from "../../../lib/base/rpc/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const SERVICES: SystemServices = {
  "muster.open": { from: "anyone", needs: () => [], serve: () => "open" },
  "muster.inner": { from: "member", serve: () => "inner" },
};

/** A registry in which one part has declared `SERVICES`. */
function registry(hooks: RpcHooks = {}): ServiceRegistry {
  const made = new ServiceRegistry({ self: { name: "here" } }, new ManualClock(), undefined, hooks);
  made.register({ name: "one", services: SERVICES });
  return made;
}

/** The code of what a check throws. */
function refusal(check: () => void): string {
  return assertThrows(check, ClusterError).code;
}

Deno.test("two parts that declare one system service are an error at the start, which names both", () => {
  const services = { "muster.inner": { from: "member", serve: () => 1 } } as const;
  const made = registry();
  made.register({ name: "none" });
  made.register({ name: "other", services: { "muster.x": { from: "member", serve: () => 1 } } });
  const fault = assertThrows(() => made.register({ name: "two", services }), TypeError);
  assertEquals(fault.message, 'Both one and two declare the service "muster.inner"');
  assertThrows(() => registry().handle("muster.inner", () => 1), TypeError, "already");
});

Deno.test("clients call what is for anyone, and of the cluster's own services no other, known or not", () => {
  const made = registry();
  for (const service of ["muster.open", "any", "echo"]) made.checkClient(service);
  for (const service of ["muster.inner", "muster.unknown"]) {
    assertEquals(refusal(() => made.checkClient(service)), "UNKNOWN_SERVICE");
  }
});

Deno.test("a system service for clients must declare the rights that it needs", () => {
  const services = { "muster.odd": { from: "anyone", serve: () => 1 } } as const;
  assertThrows(() => registry().register({ name: "two", services }), TypeError, "muster.odd");
});

Deno.test("a system service declares its rights, and an application service needs the right to call it", () => {
  const made = registry();
  const needs = (body: Json) => [{ action: "read", name: String(body) }] as const;
  made.register({ name: "x", services: { "muster.x": { from: "anyone", needs, serve: () => 1 } } });
  const table: [service: string, needs: readonly Need[], from: string][] = [
    ["muster.x", [{ action: "read", name: "ada" }], "anyone"],
    ["muster.inner", [], "member"],
    ["shop", [{ action: "call", name: "shop" }], "anyone"],
  ];
  for (const [service, expected, from] of table) {
    assertEquals([made.needsOf(service, "ada"), made.callersOf(service)], [expected, from]);
  }
});

Deno.test("clients call through a node that leaves, and not through one that has gone", () => {
  const made = registry();
  made.withdraw();
  made.checkClient("shop");
  made.close();
  assertEquals(refusal(() => made.checkClient("shop")), "SHUTTING_DOWN");
});

Deno.test("a listener is notified of each change to the offered services, and of nothing else", () => {
  const made = registry();
  const offered: string[][] = [];
  made.onChange((names) => offered.push(names));
  made.withdraw();
  made.offerAgain();
  assertEquals(offered, [], "nothing was offered");
  const withdraw = made.handle("greet", () => "hello");
  withdraw();
  made.handle("greet", () => "hello again");
  // That offer is over: what is offered under its name now stays.
  withdraw();
  assertEquals(offered, [["greet"], [], ["greet"]]);
  assertEquals([made.names, made.has("greet"), made.has("other")], [["greet"], true, false]);
});

Deno.test("a batch of changes is announced once", () => {
  const made = registry();
  const withdrawals = ["a", "b", "c"].map((name) => made.handle(name, () => name));
  const offered: string[][] = [];
  made.onChange((names) => offered.push(names));
  made.batch(() => {});
  made.batch(() => withdrawals.slice(1).forEach((withdraw) => withdraw()));
  assertEquals(offered, [["a"]]);
});

Deno.test("a service that cannot be announced is not offered", () => {
  const made = registry();
  let announced: string[] = [];
  made.onChange((names) => announced = names);
  made.onChange((names) => {
    if (names.includes("long")) throw new RangeError("No room");
  });
  assertThrows(() => made.handle("long", () => 1), RangeError);
  assertEquals([made.has("long"), announced], [false, []]);
});

Deno.test("a service that is offered again keeps its counters, unless they were evicted", () => {
  const made = registry();
  const countsOf = (service: string) => {
    const withdraw = made.handle(service, () => 1);
    const [[, counts, load]] = [...made.counted()] as [[string, ServiceCounts, ServiceLoad]];
    assertEquals(load, { running: 0, waiting: 0 });
    withdraw();
    return counts;
  };
  const [first, second] = [countsOf("first"), countsOf("second")];
  for (let count = 2; count < SERVICES_COUNTED; count++) countsOf(`s${count}`);
  assertEquals(countsOf("first") === first, true);
  countsOf("another");
  assertEquals([countsOf("first") === first, countsOf("second") === second], [true, false]);
});

Deno.test("only traced calls are served through the tracer", () => {
  const hooks: { tracer?: CallTracer } = {};
  const made = registry(hooks);
  made.handle("s", (body) => body);
  const traced: string[] = [];
  hooks.tracer = {
    takes: ({ trace }: CallContext) => trace === "yes",
    serve: (how: string, { service }: CallContext, run: () => unknown) => {
      traced.push(`${how} ${service}`);
      return run();
    },
  } as unknown as CallTracer;
  for (const trace of ["yes", "no"]) {
    const context = new ServedCall("s", "n", 1, null, trace);
    assertEquals(made.serve(trace, context, { isUnstarted: true }), trace);
  }
  assertEquals(traced, ["serve s"]);
});

Deno.test("a node that leaves serves what the cluster needs of it until it closes, and offers again if it stays", () => {
  const made = registry();
  const offered: string[][] = [];
  made.onChange((names) => offered.push(names));
  made.handle("greet", () => "hello");
  made.withdraw();
  made.checkOpen("muster.inner");
  for (const service of ["greet", "echo"]) {
    assertEquals(refusal(() => made.checkOpen(service)), "SHUTTING_DOWN");
  }
  made.offerAgain();
  made.checkOpen("greet");
  made.close();
  assertEquals(refusal(() => made.checkOpen("muster.inner")), "SHUTTING_DOWN");
  assertEquals(offered, [["greet"], [], ["greet"]]);
});

Deno.test("a call is not started until its handler is there to run", () => {
  const made = registry();
  const fate = { isUnstarted: true };
  const serve = (service: string) => made.serve(null, new ServedCall(service, "n", 1, null), fate);
  assertEquals([refusal(() => void serve("unknown")), fate.isUnstarted], ["UNKNOWN_SERVICE", true]);
  assertEquals([serve("muster.open"), fate.isUnstarted], ["open", false]);
});

Deno.test("a service that lets calls wait says itself when each is started", () => {
  const made = registry();
  const started = { isUnstarted: true };
  const call = new ServedCall("slow", "n", 1, null);
  made.handle("slow", (_body, _context, fate) => {
    assertEquals(fate, started);
    return "waits";
  }, { isQueueing: true });
  assertEquals([made.serve(null, call, started), started.isUnstarted], ["waits", true]);
});

Deno.test("an in-process handler is always free, and a worker pool reports its own load", () => {
  const made = registry();
  let running = 0;
  made.handle("here", () => 1);
  made.handle("programs", () => 1, {
    isFree: () => running < 2,
    load: () => ({ running, waiting: 3, workers: 2 }),
  });
  assertEquals([made.isFree("here"), made.loadOf("here")], [true, 0]);
  assertEquals([made.isFree("programs"), made.loadOf("programs")], [true, 3]);
  running = 2;
  assertEquals([made.isFree("programs"), made.loadOf("programs")], [false, 5]);
});

Deno.test("only system calls that wait for changes count as watches", () => {
  const isWatch = (service: string, body: unknown) =>
    new ServedCall(service, "n", 1_000, body).isWatch;
  const table: [service: string, body: unknown, is: boolean][] = [
    ["muster.state", { op: "watch", prefix: "" }, true],
    ["muster.state", { op: "get", key: "a" }, false],
    ["muster.state", null, false],
    ["cinema", { op: "watch" }, false],
  ];
  for (const [service, body, is] of table) assertEquals(isWatch(service, body), is, service);
});

Deno.test("service names are short and have no spaces, and their number is limited", () => {
  const made = registry();
  for (const name of ["", "two words", "a\nb", "x".repeat(SERVICE_NAME_CHARACTERS + 1)]) {
    assertThrows(() => made.handle(name, () => 1), TypeError, "Invalid service name");
  }
  const withdraw = made.handle("x".repeat(SERVICE_NAME_CHARACTERS), () => 1);
  for (let count = 1; count < SERVICES_PER_NODE; count++) made.handle(`s${count}`, () => 1);
  assertThrows(() => made.handle("more", () => 1), TypeError, `at most ${SERVICES_PER_NODE}`);
  withdraw();
  made.handle("more", () => 1);
  // What was withdrawn once takes no other's place.
  withdraw();
  assertEquals(made.names.length, SERVICES_PER_NODE);
});

Deno.test("concurrency and queue must be integers within a connection's limit", () => {
  const made = registry();
  const handle = (options: HandleOptions) => made.handle("bounded", () => 1, options);
  for (const concurrency of [0, 1.5, CALLS_PER_LINK + 1]) {
    assertThrows(() => handle({ concurrency }), RangeError, `Invalid concurrency ${concurrency}`);
  }
  for (const queue of [-1, 0.5, CALLS_PER_LINK + 1]) {
    assertThrows(() => handle({ concurrency: 1, queue }), RangeError, `Invalid queue ${queue}`);
  }
  assertThrows(() => handle({ queue: 1 }), RangeError, "Invalid concurrency undefined");
  handle({ concurrency: CALLS_PER_LINK, queue: CALLS_PER_LINK })();
  handle({ concurrency: 1, queue: 0 });
});

Deno.test("without an access policy, nothing is allowed and no program may run", () => {
  const made = registry();
  assertEquals(made.allows("client:c1", { action: "see" }), false);
  assertEquals(refusal(() => made.mintToken("mailer", [], () => {})), "FORBIDDEN");
});
