import { assertEquals } from "@std/assert";
import {
  ClusterError,
  type Json,
  type Link,
  type Message,
  type Need,
  type Rights,
  SERVICE_NAME_CHARACTERS,
  SERVICES_PER_NODE,
  Signal,
} from "../../../../lib/base/core/mod.ts";
import { ConnectionCalls, ServedCall, ServiceRegistry } from "../../../../lib/base/rpc/mod.ts";
import { Connection } from "../../../../lib/base/transport/mod.ts";
import { CALLS_PER_WORKER, OFFERED_CALLS_WAITING } from "../../../../lib/hosting/workers/limits.ts";
import { ClientOffers } from "../../../../lib/hosting/workers/offers/client_offers.ts";
import { FakeLink } from "../../../support/fake_link.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { settle } from "../../../support/settle.ts";

/** A program that offers services over its link. */
class Program {
  readonly link = new FakeLink();
  readonly connection: Connection;
  readonly #offers: ClientOffers;

  constructor(offers: ClientOffers, calls: ConnectionCalls, rights?: Rights) {
    this.#offers = offers;
    const standing: Link["standing"] = { standing: "stranger" };
    if (rights !== undefined) Object.assign(this.link, { standing });
    const peer = { role: "client", node: undefined, channel: "data" } as const;
    this.connection = new Connection(this.link, { ...peer, ...(rights ? { rights } : {}) }, {
      message: (connection, message) => calls.receive(connection, message),
      closed: (connection, failure) => calls.closed(connection, failure),
    });
  }

  /** Offers something; gives the code of the refusal, or how it is answered. */
  offer(more: object = {}): unknown {
    this.#offers.offer(this.connection, { type: "offer", services: ["work"], ...more });
    const [answer] = this.link.sent.splice(0, 1);
    return answer?.["code"] ?? answer?.type;
  }

  /** Withdraws something, or all that it offers. */
  withdraw(services?: string[]): void {
    const named = services === undefined ? {} : { services };
    this.#offers.withdraw(this.connection, { type: "withdraw", id: 5, ...named });
  }

  /** Answers a call that it was given. */
  answer(call: Message | undefined, body: Json = "done"): void {
    this.link.receive({ type: "reply", id: Number(call?.["id"]), body });
  }

  /** What it was given to do since the last look. */
  take(): Message[] {
    return this.link.take();
  }
}

/** A member to which programs offer the service "work". */
function member() {
  const clock = new ManualClock();
  const registry = new ServiceRegistry({ self: { name: "here" } }, clock);
  const calls = new ConnectionCalls(clock);
  const offers = new ClientOffers(clock, registry, calls);
  const ended: unknown[] = [];
  return {
    ...{ clock, registry, ended },
    program: (rights?: Rights) => new Program(offers, calls, rights),
    call(body: Json, timeoutMs = 1_000): ServedCall {
      const context = new ServedCall("work", "n", clock.now() + timeoutMs, body);
      const end = (how: unknown) => void ended.push([body, how]);
      try {
        const answer = registry.serve(body, context, { isUnstarted: true }) as Promise<Json>;
        answer.then(end, ({ code }: ClusterError) => end(code));
      } catch (error) {
        end((error as ClusterError).code);
      }
      return context;
    },
  };
}

Deno.test("a call goes to the least loaded client, and is queued once all are full", async () => {
  const { registry, ended, program, call } = member();
  const [wide, narrow] = [program(), program()];
  assertEquals([wide.offer({ concurrency: 2 }), narrow.offer()], ["offer", "offer"]);
  for (const body of ["a", "b", "c"]) call(body);
  const [first] = wide.take();
  assertEquals([first?.["body"], narrow.take().length], ["a", 1]);
  assertEquals([registry.isFree("work"), registry.loadOf("work")], [false, 3]);
  call("d");
  assertEquals([registry.isFree("work"), registry.loadOf("work")], [false, 4]);
  wide.link.receive({ type: "reply", id: Number(first?.["id"]), body: "done" });
  await settle();
  assertEquals([ended, wide.take().map(({ body }) => body)], [[["a", "done"]], ["d"]]);
});

Deno.test("a program says once how many calls it takes, within bounds", () => {
  for (const concurrency of [0, 1.5, "2", CALLS_PER_WORKER + 1]) {
    assertEquals(member().program().offer({ concurrency }), "BAD_REQUEST", `${concurrency}`);
  }
  for (const concurrency of [1, CALLS_PER_WORKER]) {
    const { program } = member();
    const one = program();
    assertEquals(one.offer({ concurrency }), "offer");
    assertEquals(one.offer({ services: ["more"], concurrency }), "offer");
    assertEquals(one.offer({ services: ["last"] }), "offer");
    assertEquals(one.offer({ services: ["odd"], concurrency: 7 }), "BAD_REQUEST");
  }
});

Deno.test("the queue is bounded, and a call leaves it at its deadline or when cancelled", async () => {
  const { clock, registry, ended, program, call } = member();
  const busy = program();
  busy.offer();
  call("runs", 60_000);
  call("gone", 60_000).abandon(new ClusterError("CANCELLED", "The caller is gone"));
  for (let waiting = 0; waiting < OFFERED_CALLS_WAITING; waiting++) call("late");
  call("one too many");
  await settle();
  assertEquals(ended.splice(0), [["one too many", "OVERLOADED"], ["gone", "CANCELLED"]]);
  clock.advance(999);
  assertEquals(registry.loadOf("work"), OFFERED_CALLS_WAITING + 1);
  while (registry.loadOf("work") > 1) clock.advance(clock.time + 100);
  await settle();
  assertEquals(ended.length, OFFERED_CALLS_WAITING);
  assertEquals(ended[0], ["late", "TIMEOUT"]);
});

Deno.test("queued calls are rejected when the last client has gone, or has been sent bye", async () => {
  for (const isLeaving of [false, true]) {
    const { registry, ended, program, call } = member();
    const only = program();
    only.offer();
    for (const body of ["runs", "waits"]) call(body);
    const [runs] = only.take();
    if (isLeaving) {
      only.connection.isClosing = true;
      only.link.receive({ type: "reply", id: Number(runs?.["id"]), body: "done" });
    } else only.link.end({ kind: "closed", message: "gone" });
    await settle();
    assertEquals(
      Object.fromEntries(ended as [string, string][]),
      isLeaving
        ? { runs: "done", waits: "SHUTTING_DOWN" }
        : { runs: "WORKER_LOST", waits: "UNAVAILABLE" },
    );
    assertEquals(registry.loadOf("work"), 0);
  }
});

Deno.test("what waits goes on waiting while another program takes calls", async () => {
  const { ended, program, call } = member();
  const [leaving, staying] = [program(), program()];
  for (const each of [leaving, staying]) each.offer();
  for (const body of ["a", "b", "waits"]) call(body);
  leaving.connection.isClosing = true;
  leaving.link.receive({ type: "reply", id: Number(leaving.take()[0]?.["id"]), body: "done" });
  await settle();
  assertEquals(ended, [["a", "done"]]);
  staying.link.receive({ type: "reply", id: Number(staying.take()[0]?.["id"]), body: "done" });
  await settle();
  assertEquals(staying.take().map(({ body }) => body), ["waits"]);
});

Deno.test("what a program may offer no more is withdrawn, and it is told which", () => {
  const { registry, program } = member();
  const allowed = new Set(["work", "play"]);
  const onChange = new Signal();
  const rights: Rights = {
    principal: "client:c1",
    allows: ({ action, name }: Need) => action === "offer" && allowed.has(name ?? ""),
    over: undefined,
    onChange,
    leave: () => {},
  };
  const one = program(rights);
  assertEquals(one.offer({ services: ["work", "other"] }), "FORBIDDEN");
  assertEquals(one.offer({ services: ["work", "play"] }), "offer");
  allowed.delete("play");
  onChange.emit();
  const told = one.take().map(({ type, code, services }) => [type, code, services]);
  assertEquals([told, registry.names], [[["withdraw", "FORBIDDEN", ["play"]]], ["work"]]);
});

Deno.test("a program offers all that it names, or nothing, and keeps what it has offered before", () => {
  const { registry, program } = member();
  registry.handle("taken", () => 1);
  const one = program();
  assertEquals(one.offer(), "offer");
  for (
    const services of [["free", "taken"], ["work", "taken"], ["free", "", "more"], ["free", 5]]
  ) {
    assertEquals(one.offer({ services }), "BAD_REQUEST");
    assertEquals(registry.names, ["taken", "work"]);
  }
  const names = Array.from({ length: SERVICES_PER_NODE + 1 }, (_, at) => `s${at}`);
  for (const services of [[], names, {}, ["x".repeat(SERVICE_NAME_CHARACTERS + 1)]]) {
    assertEquals(one.offer({ services }), "BAD_REQUEST");
  }
  // The node's own services count as well: so many are understood, and then refused by the member.
  assertEquals(one.offer({ services: names.slice(0, SERVICES_PER_NODE - 2) }), "offer");
  assertEquals(registry.names.length, SERVICES_PER_NODE);
  const other = member();
  const gone = other.program();
  gone.link.end({ kind: "closed", message: "gone" });
  gone.offer({ services: ["late"] });
  assertEquals(other.registry.has("late"), false);
  assertEquals(other.program().offer({ services: names.slice(1) }), "offer");
});

Deno.test("a withdrawal takes what is named, or all, and is answered when no call is left", async () => {
  const { registry, program, call, ended } = member();
  const [one, two] = [program(), program()];
  one.offer({ services: ["work", "play"], concurrency: 2 });
  two.offer({ services: ["work"] });
  // What it does not offer stays with who does.
  two.withdraw(["play"]);
  assertEquals([two.take().map(({ type, id }) => [type, id]), registry.names], [
    [["withdraw", 5]],
    ["work", "play"],
  ]);
  two.withdraw([]);
  assertEquals(two.take().map(({ code }) => code), ["BAD_REQUEST"]);
  for (const body of ["a", "b", "c"]) call(body);
  const [first, second] = one.take();
  one.withdraw();
  assertEquals([one.take(), registry.names], [[], ["work"]]);
  one.answer(first);
  await settle();
  assertEquals(one.take(), []);
  one.answer(second);
  await settle();
  assertEquals(one.take().map(({ type }) => type), ["withdraw"], "it is answered once");
  two.answer(two.take()[0]);
  await settle();
  assertEquals(ended.length, 3);
  two.withdraw(["work"]);
  assertEquals([two.take().length, registry.names], [1, []]);
  // What is offered again is served again.
  two.offer();
  call("d");
  assertEquals(two.take().map(({ body }) => body), ["d"]);
});

Deno.test("an offer is acknowledged before queued calls are dispatched", () => {
  const { registry, program, call } = member();
  const [busy, other] = [program(), program()];
  busy.offer();
  assertEquals(registry.isFree("work"), true);
  for (const body of ["a", "b", "c"]) call(body);
  assertEquals([other.offer(), registry.loadOf("work")], ["offer", 3]);
  assertEquals(other.take().map(({ body }) => body), ["b"]);
  const [given] = busy.take();
  assertEquals([given?.["body"], given?.["timeoutMs"]], ["a", 1_000]);
});

Deno.test("calls wait until their own deadlines, and go on when one of two programs has gone", async () => {
  const { clock, ended, program, call } = member();
  const [one, two] = [program(), program()];
  for (const each of [one, two]) each.offer();
  for (const body of ["a", "b"]) call(body, 60_000);
  for (const timeoutMs of [300, 100, 200]) call(timeoutMs, timeoutMs);
  two.link.end({ kind: "closed", message: "gone" });
  for (const [time, outcomes] of [[99, 1], [100, 2], [199, 2], [200, 3], [298.5, 3]] as const) {
    clock.advance(time);
    await settle();
    assertEquals(ended.length, outcomes, `after ${time} ms`);
  }
  assertEquals(ended, [["b", "WORKER_LOST"], [100, "TIMEOUT"], [200, "TIMEOUT"]]);
  one.answer(one.take()[0]);
  await settle();
  assertEquals(one.take().map(({ body, timeoutMs }) => [body, timeoutMs]), [[300, 2]]);
});

Deno.test("a caller that waited in vain is told for which service", async () => {
  const { clock, registry, program } = member();
  const one = program();
  one.offer();
  const ask = (deadline: number) => {
    const context = new ServedCall("work", "n", deadline, null);
    const answer = registry.serve(null, context, { isUnstarted: true }) as Promise<Json>;
    return answer.catch(({ message }: ClusterError) => message);
  };
  const [runs, late, left] = [ask(9_000), ask(100), ask(9_000)];
  clock.advance(100);
  assertEquals(await late, 'No worker was free in time for "work"');
  one.link.end({ kind: "closed", message: "gone" });
  assertEquals(await left, 'Nobody offers "work" here any more');
  assertEquals(await runs, 'The program that served "work" closed its connection');
});

Deno.test("a program's answer is the caller's, even if it is an error, and the call was started", async () => {
  const { registry, program } = member();
  const one = program();
  one.offer();
  const fate = { isUnstarted: true };
  const context = new ServedCall("work", "n", 1_000, null);
  const answer = registry.serve(null, context, fate) as Promise<Json>;
  assertEquals(fate.isUnstarted, false);
  const id = Number(one.take()[0]?.["id"]);
  one.link.receive({ type: "error", id, code: "NO_CAKE", message: "all eaten" });
  assertEquals(await answer.catch(({ code, message }: ClusterError) => [code, message]), [
    "NO_CAKE",
    "all eaten",
  ]);
});

Deno.test("calls leave a client that only fails, also from the queue, until it heals", async () => {
  const { clock, ended, program, call } = member();
  const [broken, healthy] = [program(), program()];
  for (const each of [broken, healthy]) each.offer();
  const answerBroken = async (reply: object) => {
    for (let calls = broken.take(); calls.length > 0; calls = broken.take()) {
      for (const { id } of calls) broken.link.receive({ id, ...reply } as never);
      await settle();
    }
  };
  for (let number = 0; number < 60; number++) call(number, 60_000);
  for (let round = 0; round < 20; round++) {
    await answerBroken({ type: "error", code: "HANDLER_FAILED", message: "", retryable: false });
    healthy.answer(healthy.take()[0]);
    await settle();
  }
  assertEquals(ended.length, 20 + 5);
  // The healthy client stays busy, so only a timer can give the other its next call.
  clock.advance(clock.time + 5_000);
  await answerBroken({ type: "reply", body: "done" });
  assertEquals(ended.length, 59);
});
