import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import {
  carriedJson,
  ClusterError,
  EncodedJson,
  type Json,
  SeededRandom,
  sleep,
} from "../../../lib/base/core/mod.ts";
import { State } from "../../../lib/cluster/state/store/mod.ts";
import { QueueClient } from "../../../lib/messaging/queues/client/mod.ts";
import {
  BODY_BYTES,
  parseQueueRequest,
  queuesNamedBy,
} from "../../../lib/messaging/queues/protocol/mod.ts";
import { logJobs } from "../../../lib/messaging/queues/table/mod.ts";
import { connect } from "../../../lib/mod.ts";
import { SimCluster } from "../../sim/sim_cluster.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { REGISTRY, START, Table } from "./table/table.ts";

const TEXT = 'é"\\\n東😀'.repeat(300);
/** The last is long enough to be kept as bytes. */
const VALUES: Json[] = [TEXT, { text: TEXT, numbers: [0.1, -1e-7] }, [[TEXT.repeat(4)]]];

function carried(value: Json): Json {
  const encoded = carriedJson(JSON.stringify(value));
  assert(encoded !== undefined);
  return encoded as unknown as Json;
}

function asBytes(value: Json): Json {
  const { text, depth } = carried(value) as unknown as EncodedJson;
  return EncodedJson.fromUtf8(new TextEncoder().encode(text), depth) as unknown as Json;
}

const nested = (levels: number): Json => levels === 0 ? TEXT : [nested(levels - 1)];

Deno.test("a replica's state does not depend on the form of bodies and results", () => {
  const stateAfter = (form: (value: Json) => Json, isReplayed: boolean) => {
    const table = new Table();
    const apply = (name: string, fields: object) => {
      const command = { type: `queues-${name}`, queue: "q", now: START, seed: 7, ...fields };
      const data = isReplayed ? JSON.parse(JSON.stringify(command)) : command;
      assert(table.state.apply(table.state.appliedIndex + 1, data, "queues").outcome.ok);
    };
    const sent = [...VALUES, ...VALUES].map((body, at) => ({ body: form(body), id: `é${at}` }));
    const { jobs, characters } = logJobs(sent, { principal: "zoë" });
    apply("put", { jobs });
    // A follower may also get a payload that was logged as a string in the carried form.
    apply("put", { jobs: [{ payload: form(JSON.stringify({ body: TEXT })) }] });
    const [first, second] = table.take(2).tokens;
    apply("settle", { settle: [{ token: first, action: "done", result: form(TEXT) }] });
    apply("complete", { done: [{ queue: "q", token: second, result: form([TEXT]) }] });
    const restored = State.restore(table.state.snapshot(), REGISTRY);
    assertEquals([...restored.snapshot()], [...table.state.snapshot()]);
    return [characters, ...restored.snapshot()];
  };
  const parsed = stateAfter((value) => value, true);
  assertEquals(stateAfter(carried, false), parsed);
  assertEquals(stateAfter(carried, true), parsed);
  assertEquals(stateAfter(asBytes, false), parsed);
});

Deno.test("a carried body is refused, and read, like a parsed one", () => {
  const refusalOf = (body: Json) => {
    const request = { op: "put", queue: "q", jobs: [{ body }] };
    const put = () => logJobs((parseQueueRequest(request) as typeof request).jobs, {});
    return assertThrows(put, ClusterError).toJSON();
  };
  for (const body of [nested(33), "é".repeat(BODY_BYTES / 2), '"'.repeat(261_000)]) {
    assertEquals(refusalOf(carried(body)), refusalOf(body));
    assertEquals(refusalOf(asBytes(body)), refusalOf(body));
  }
  const sealed = { "muster.xatmi": { replyqueue: "replies" }, text: TEXT };
  assertEquals(queuesNamedBy(carried(sealed)), ["replies"]);
  assertEquals(queuesNamedBy(asBytes(sealed)), ["replies"]);
  assertEquals(queuesNamedBy(carried([sealed])), []);
});

Deno.test("programs get large bodies and results as values, through any member", async () => {
  await using cluster = new LocalCluster();
  const [master, follower] = await cluster.start("a", "b");
  await using client = await connect(follower!.address);
  for (const [at, access] of [master!, follower!, client].entries()) {
    const queue = access.queue(`q${at}`);
    await queue.create();
    const changed = { text: TEXT };
    const puts = [...VALUES, changed].map((body) => queue.put(body));
    const bad = [{ TEXT, number: NaN }, nested(33)].map((body) => queue.put(body));
    puts.push(queue.put(nested(32)));
    changed.text = "changed";
    await Promise.all(bad.map((put) => assertRejects(() => put, ClusterError, "body")));
    const ids = (await Promise.all(puts)).map(({ id }) => id);
    const expected = [...VALUES, { text: TEXT }, nested(32)];
    assertEquals((await queue.peek()).jobs.map(({ body }) => body), expected);
    const bodies: Json[] = [];
    await using _worker = queue.work(({ body }) => {
      bodies.push(body);
      return body;
    });
    assertEquals(await Promise.all(ids.map((id) => queue.result(id))), expected);
    assertEquals(bodies, expected);
    const request = { op: "job", queue: queue.name, id: ids[0]! };
    assertEquals((await access.call<{ result: Json }>("muster.queue", request)).result, TEXT);
  }
});

Deno.test("overlapping takes keep the order and the concurrency when messages are late or lost", async () => {
  const cluster = await SimCluster.of(1, 1);
  const { node, process: { clock } } = cluster.member(1);
  const wait = <T>(step: Promise<T>) => cluster.world.complete(step, 120_000, "a request");
  const random = new SeededRandom(1);
  const lag = () => sleep(clock, random.next() < 0.2 ? 20 * random.next() : 0);
  const queue = node.queue("q");
  await wait(queue.create());
  const numbers = Array.from({ length: 200 }, (_, n) => n);
  for (const n of numbers) await wait(queue.put([n, "x".repeat(n % 20 > 17 ? 300_000 : 5_000)]));
  const seen = { takes: 0, mostTakes: 0, mostHeld: 0 };
  const client = new QueueClient({ clock, ids: { next: () => "id" } }, {
    async execute(request) {
      const send = () => node.call("muster.queue", request as Json) as Promise<never>;
      if (request.op !== "take") return await send();
      seen.mostTakes = Math.max(seen.mostTakes, ++seen.takes);
      try {
        const reply = await lag().then(send);
        seen.mostHeld = Math.max(seen.mostHeld, (await queue.show()).counts.running);
        await lag();
        if (random.next() < 0.1) throw new ClusterError("UNAVAILABLE", "The reply is lost");
        return reply;
      } finally {
        seen.takes--;
      }
    },
  });
  const started: number[] = [];
  const errors = new Set<string>();
  const all = Promise.withResolvers<void>();
  const worker = client.queue("q").work(async ({ body }) => {
    if (started.push((body as number[])[0]!) === numbers.length) all.resolve();
    await lag();
  }, { concurrency: 6, onError: ({ code }) => errors.add(code) });
  await wait(all.promise.then(() => worker.close()));
  assertEquals(started, numbers);
  assertEquals([seen.mostTakes, seen.mostHeld, [...errors]], [2, 6, ["UNAVAILABLE"]]);
  assertEquals((await wait(queue.show())).counts.done, numbers.length);
});
