import { assert, assertEquals } from "@std/assert";
import { KNOWN_MEMBERS } from "../../../lib/messaging/client/limits.ts";
import { FailoverClient } from "../../../lib/messaging/client/mod.ts";
import {
  CLUSTER_VERSION,
  type ClusterError,
  JOIN_MS,
  type Message,
} from "../../../lib/base/core/mod.ts";
import { type Answers, PlayedMembers } from "../../support/played_members.ts";
import { type House, idOf } from "../../support/street.ts";

const MEMBER: House = { afterMs: 10 };
const GONE: House = { kind: "refused", message: "nothing listens there" };
/** A node that belongs to no cluster yet. */
const JOINING: House = {
  afterMs: 10,
  says: {
    type: "welcome",
    version: CLUSTER_VERSION,
    protocol: 1,
    node: { id: idOf(7), name: "n", address: "10.0.0.0:8001" },
  },
};

/** A client that lasts, of two members or of those houses. */
async function connected(answers?: Answers, houses: House[] = [MEMBER, MEMBER]) {
  const members = new PlayedMembers(houses, answers);
  const connecting = FailoverClient.connect(members.ports, members.street.addresses);
  const [client] = await members.comesTo(connecting);
  return { members, client, houses };
}

/** What work gives, or the code of its error. */
function outcomeOf(work: Promise<unknown>): Promise<unknown> {
  return work.catch(({ code }: ClusterError) => code);
}

function failure(fields: Record<string, unknown>): Message {
  return { type: "error", message: "it said so", retryable: true, ...fields };
}

Deno.test("an unstarted call fails over, unless the member has already retried it", async () => {
  const table: [fields: Record<string, unknown>, asked: number[], comes: string][] = [
    [{ code: "SHUTTING_DOWN", started: false }, [0, 1], "done"],
    [{ code: "UNREACHABLE", started: false }, [0, 1], "done"],
    [{ code: "UNREACHABLE" }, [0], "UNREACHABLE"],
    [{ code: "UNREACHABLE", started: false, details: { tries: 3 } }, [0], "UNREACHABLE"],
    [{ code: "OVERLOADED", started: false }, [0], "OVERLOADED"],
    [{ code: "SHUTTING_DOWN", started: false, retryable: false }, [0], "SHUTTING_DOWN"],
  ];
  for (const [fields, asked, comes] of table) {
    const { members, client } = await connected((house) =>
      house === 0 ? failure(fields) : { type: "reply", body: "done" }
    );
    const call = client.call({ service: "s", body: null });
    const [outcome] = await members.comesTo(outcomeOf(call));
    const text = JSON.stringify(fields);
    assertEquals([outcome, members.asked.map(([house]) => house)], [comes, asked], text);
    await client[Symbol.asyncDispose]();
    assertEquals(members.street.clock.due, [], text);
  }
});

Deno.test("a silent member is dropped after one attempt's timeout, and the request fails after the total", async () => {
  const table: [answering: number, timeoutMs: number, comes: string, from: number, to: number][] = [
    [1, 5_000, "done", 1_000, 1_200],
    [9, 1_500, "TIMEOUT", 1_490, 1_520],
    // The second would have had no time worth asking in.
    [9, 1_050, "TIMEOUT", 1_000, 1_020],
  ];
  for (const [answering, timeoutMs, comes, from, to] of table) {
    const { members, client } = await connected((house) =>
      house === answering ? { type: "status", is: "done" } : undefined
    );
    const begun = members.street.clock.now();
    const asking = client.request({ type: "status" }, { timeoutMs, tryMs: 1_000 });
    const [outcome, at] = await members.comesTo(outcomeOf(asking.then(({ is }) => is)));
    const tookMs = at - begun;
    assertEquals([outcome, tookMs >= from && tookMs <= to], [comes, true], `${tookMs} ms`);
    await client[Symbol.asyncDispose]();
  }
});

Deno.test("with two silent members, the error reports the attempt that had its full time", async () => {
  const { members, client } = await connected(() => undefined);
  const asking = client.request({ type: "status" }, { timeoutMs: 1_500, tryMs: 1_000 });
  const [message] = await members.comesTo(asking.catch((error) => error.message));
  assertEquals(message, 'No answer to "status" in 1000 ms');
  await client[Symbol.asyncDispose]();
});

Deno.test("a refusal is reported although the last attempt times out", async () => {
  for (const code of ["NOT_READY", "OVERLOADED", "UNAVAILABLE"]) {
    const { members, client } = await connected((house) =>
      house === 0 ? failure({ code }) : undefined
    );
    const asking = client.request({ type: "status" }, { timeoutMs: 500, tryMs: 1_000 });
    const [error] = await members.comesTo(asking.catch((error) => error));
    assertEquals([error.code, error.message], ["TIMEOUT", "it said so"]);
    await client[Symbol.asyncDispose]();
  }
});

Deno.test("a final error is reported unchanged, even after an earlier NO_QUORUM", async () => {
  const { members, client } = await connected((house) =>
    failure(house === 0 ? { code: "NO_QUORUM" } : { code: "FORBIDDEN", retryable: false })
  );
  const asking = client.request({ type: "status" }, { timeoutMs: 5_000 });
  assertEquals((await members.comesTo(outcomeOf(asking)))[0], "FORBIDDEN");
  await client[Symbol.asyncDispose]();
});

Deno.test("a node that joins a cluster is waited for, as long as a join takes or the caller says", async () => {
  const table: [withinMs: number | undefined, endsAt: number][] = [
    [500, 500],
    [undefined, JOIN_MS],
    [10 * JOIN_MS, JOIN_MS],
  ];
  for (const [withinMs, endsAt] of table) {
    const { ports, street } = new PlayedMembers([JOINING]);
    const connecting = FailoverClient.connect(ports, street.addresses, { withinMs });
    const [outcome, at] = await street.comesTo(outcomeOf(connecting));
    assertEquals(outcome, "NOT_A_MEMBER");
    // No attempt starts in the last tenth.
    assert(at > 0.9 * endsAt - 150 && at <= endsAt + 20, `${at} ms`);
  }
  // It is in at last; or hangs, and has only the time that is left.
  const ends: [then: House, comes: string, at: number][] = [
    [MEMBER, "connected", 400],
    ["silent", "NO_CLUSTER", 600],
  ];
  for (const [then, comes, endsAt] of ends) {
    const houses: House[] = [JOINING];
    const members = new PlayedMembers(houses);
    members.street.clock.setTimer(300, () => houses[0] = then);
    const connecting = FailoverClient.connect(members.ports, members.street.addresses, {
      withinMs: 600,
    });
    const [outcome, at] = await members.comesTo(outcomeOf(connecting.then(() => "connected")));
    assertEquals(outcome, comes);
    assert(at > endsAt - 100 && at <= endsAt + 30, `${comes} after ${at} ms`);
  }
});

Deno.test("a member that hangs up as too many connect is tried again, one that is not there is not", async () => {
  const table: [first: House, comes: string, from: number, to: number][] = [
    [{ kind: "reset", message: "no secured connection" }, "connected", 300, 420],
    [{ kind: "closed", message: "the other side closed" }, "connected", 300, 420],
    [GONE, "NO_CLUSTER", 0, 20],
  ];
  for (const [first, comes, from, to] of table) {
    const houses: House[] = [first];
    const members = new PlayedMembers(houses);
    members.street.clock.setTimer(300, () => houses[0] = MEMBER);
    const connecting = FailoverClient.connect(members.ports, members.street.addresses, {
      withinMs: 1_000,
    });
    const [outcome, at] = await members.comesTo(outcomeOf(connecting.then(() => "connected")));
    assertEquals([outcome, at >= from && at <= to], [comes, true], `${at} ms`);
  }
});

Deno.test("a client fails over to live members, and keeps a bounded list of addresses", async () => {
  const houses: House[] = Array.from({ length: 2 * KNOWN_MEMBERS }, () => MEMBER);
  const members = new PlayedMembers(houses);
  members.listed = members.street.addresses.map(({ host, port }, house) => ({
    id: idOf(house),
    name: `node${house}`,
    address: `${host}:${port}`,
    state: house === 1 ? "dead" : "alive",
  }));
  const connecting = FailoverClient.connect(members.ports, members.street.addresses.slice(0, 1));
  const [client] = await members.comesTo(connecting);
  houses.fill(GONE);
  members.street.dialled.length = 0;
  members.street.links.get(0)?.end({ kind: "reset", message: "it died" });
  await members.pass(100);
  const asking = client.request({ type: "status" }, { timeoutMs: 200 });
  assertEquals((await members.comesTo(outcomeOf(asking)))[0], "NO_CLUSTER");
  const dialled = members.street.dialled.map(([house]) => house);
  // The one that has just failed is the last.
  assertEquals([dialled[0], dialled.at(-1)], [2, 0]);
  assertEquals([dialled.includes(1), dialled.length], [false, KNOWN_MEMBERS]);
  await client[Symbol.asyncDispose]();
});

Deno.test("a client that is closed while it connects keeps neither a link nor a timer", async () => {
  const { members, client, houses } = await connected();
  houses[0] = GONE;
  houses[1] = { afterMs: 300 };
  members.street.links.get(0)?.end({ kind: "reset", message: "it died" });
  const asking = outcomeOf(client.request({ type: "status" }, { timeoutMs: 5_000 }));
  await members.pass(100);
  await members.comesTo(client[Symbol.asyncDispose]());
  assertEquals(typeof (await members.comesTo(asking))[0], "string");
  assertEquals(members.street.links.has(1), false);
  assertEquals([client.member, members.street.clock.due], [undefined, []]);
});

/** A signal that knows who listens to it. */
function heardSignal(): { signal: AbortSignal; listeners: Set<unknown> } {
  const { signal } = new AbortController();
  const listeners = new Set<unknown>();
  const add = signal.addEventListener.bind(signal);
  const remove = signal.removeEventListener.bind(signal);
  Object.assign(signal, {
    addEventListener: (...given: Parameters<typeof add>) => {
      listeners.add(given[1]);
      add(...given);
    },
    removeEventListener: (...given: Parameters<typeof remove>) => {
      listeners.delete(given[1]);
      remove(...given);
    },
  });
  return { signal, listeners };
}

Deno.test("a watch goes on at another member when its own cannot serve it, and ends when it may not", async () => {
  const table: [fields: Record<string, unknown>, asked: number[], comes: string][] = [
    [{ code: "OVERLOADED" }, [0, 1], "watch"],
    [{ code: "FORBIDDEN", retryable: false }, [0], "FORBIDDEN"],
  ];
  for (const [fields, asked, comes] of table) {
    const { members, client } = await connected((house) =>
      house === 0 ? failure(fields) : { type: "watch", members: [] }
    );
    const { signal, listeners } = heardSignal();
    const stream = client.watch({ timeoutMs: 5_000, signal });
    const next = stream.next().then(({ value }) => value?.type);
    assertEquals((await members.comesTo(outcomeOf(next)))[0], comes);
    assertEquals(members.asked.map(([house]) => house), asked);
    await stream.return();
    // The signal of a program may live for as long as that.
    assertEquals(listeners.size, 0);
    await client[Symbol.asyncDispose]();
  }
});

Deno.test("application calls continue on a member after failover", async () => {
  const slow: number[] = [];
  const { members, client } = await connected((house, { service, id }) => {
    if (service === "slow") slow.push(id as number);
    if (service !== "muster.kv" || (house === 0 && members.asked.length < 4)) return undefined;
    return house === 0 ? failure({ code: "NO_QUORUM" }) : { type: "reply", body: { ok: true } };
  });
  const { clock, links } = members.street;
  const call = (body: number) => client.call({ service: "slow", body, timeoutMs: 20_000 });
  const calls = [call(1), call(2)];
  const watch = client.ask({ op: "watch", key: "k" }, { timeoutMs: 20_000, tryMs: 20_000 });
  const get = client.ask({ op: "get", key: "k" }, { timeoutMs: 1_000 });
  // What another member can answer does not wait for the first.
  const [, at] = await members.comesTo(Promise.all([watch, get]));
  assert(at < 1_000, `${at} ms`);
  const left = links.get(0);
  for (const id of slow) {
    assertEquals(left?.isClosed, false);
    left?.receive({ type: "reply", id, body: `done ${id}` });
  }
  assertEquals((await members.comesTo(Promise.all(calls)))[0], slow.map((id) => `done ${id}`));
  assertEquals([left?.isClosed, links.get(1)?.isClosed], [true, false]);
  // One that never ends holds nobody up who closes the client.
  const endless = outcomeOf(call(3));
  await members.pass(20);
  await client[Symbol.asyncDispose]();
  assertEquals([await endless, clock.due], ["UNREACHABLE", []]);
});

const JOB = { op: "job", queue: "q", id: 1 };

Deno.test("a client under steady load recovers from an outage although one address is silent", async () => {
  const houses: House[] = [MEMBER, "silent"];
  const answer: Answers = (house, { id }) => {
    const link = links.get(house);
    clock.setTimer(20, () => link?.isClosed || link?.receive({ type: "reply", id, body: {} }));
    return undefined;
  };
  const { members, client } = await connected(answer, houses);
  const { clock, links } = members.street;
  const asked: Promise<unknown>[] = [];
  async function load(forMs: number): Promise<void> {
    const patience = { timeoutMs: 2_000, tryMs: 1_000, isPaced: true };
    for (let ms = 0; ms < forMs; ms += 2.5) {
      clock.setTimer(ms, () => {
        asked.push(outcomeOf(client.askMaster("muster.queue", JOB, patience).then(() => "done")));
      });
    }
    await members.pass(forMs);
  }
  houses[0] = "silent";
  links.get(0)?.end({ kind: "reset", message: "reset" });
  await load(3_000);
  houses[0] = MEMBER;
  await load(3_000);
  const recovered = links.get(0);
  asked.length = 0;
  await load(1_000);
  assertEquals(new Set((await members.comesTo(Promise.all(asked)))[0]), new Set(["done"]));
  assert(links.get(0) === recovered);
  await members.comesTo(client[Symbol.asyncDispose]());
});

Deno.test("short timeouts drop a member only once they add up to a whole attempt without a reply", async () => {
  const { members, client } = await connected((_, { body }) =>
    body === "quick" ? { type: "reply", body: "done" } : undefined
  );
  const ask = async (body: string, times = 1) => {
    const patience = { timeoutMs: 250, tryMs: 1_000 };
    const each = () => outcomeOf(client.askMaster("muster.queue", body, patience));
    return (await members.comesTo(Promise.all(Array.from({ length: times }, each))))[0][0];
  };
  for (const body of ["slow", "slow", "slow", "quick", "slow", "slow", "slow"]) {
    assertEquals(await ask(body, 5), body === "slow" ? "TIMEOUT" : "done");
    assert(client.member !== undefined);
  }
  await ask("slow");
  assertEquals(client.member, undefined);
  await client[Symbol.asyncDispose]();
});

Deno.test("stale reads do not keep a client at a member that is cut off", async () => {
  const { members, client } = await connected((house, { body }) =>
    house === 1 || Object(body).stale ? { type: "reply", body: { ok: true } } : undefined
  );
  const get = async (stale: boolean) => {
    const asking = client.ask({ op: "get", key: "k", stale }, { timeoutMs: 1_000 });
    return (await members.comesTo(outcomeOf(asking.then(() => "done"))))[0];
  };
  for (let count = 0; count < 3; count++) {
    assertEquals([await get(true), await get(false)], ["done", "TIMEOUT"]);
  }
  assertEquals(await get(false), "done");
  await client[Symbol.asyncDispose]();
});

Deno.test("a request that expires while the client reconnects is not sent", async () => {
  const { members, client } = await connected(undefined, [MEMBER, { afterMs: 200 }]);
  members.street.links.get(0)?.end({ kind: "reset", message: "reset" });
  await members.pass(10);
  const asking = client.askMaster("muster.queue", JOB, { timeoutMs: 100 });
  const [error] = await members.comesTo(asking.catch((error) => error));
  await members.pass(200);
  assertEquals([error.code, error.details?.outcome, members.asked], ["TIMEOUT", undefined, []]);
  assert(client.member !== undefined);
  await client[Symbol.asyncDispose]();
});
