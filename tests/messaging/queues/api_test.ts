import { assert, assertEquals, assertMatch } from "@std/assert";
import { ClusterError, connect, type Job, type Json, type QueueOptions } from "../../../lib/mod.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { OtelCollector } from "../../monitoring/tracing/otel_collector.ts";

const aborted = ({ signal }: Job) =>
  new Promise<void>((resolve) => signal.aborted ? resolve() : signal.onabort = () => resolve());

for (const where of ["node", "client"]) {
  Deno.test(`the queue API on a ${where}`, async (t) => {
    await using cluster = new LocalCluster();
    const node = await cluster.found();
    await using client = await connect({ clusterip: [node.address] });
    const api = where === "node" ? node : client;
    const create = async (name: string, options: Partial<QueueOptions> = {}) => {
      await api.queue(name).create({ backoffMs: 0, ...options });
      return api.queue(name);
    };

    await t.step("a retry skips the steps that are done", async () => {
      const queue = await create("steps");
      let renders = 0;
      await using _ = queue.work(async (job) => {
        const parts = await Promise.all(["a", "b"].map((name) => job.step(name, () => ++renders)));
        if (job.attempt === 1) throw new Error("first try");
        return [job.body, ...parts];
      });
      assertEquals(await queue.result((await queue.put("x")).id), ["x", 1, 2]);
      assertEquals((await queue.show()).durable, false);
    });

    await t.step("concurrent repeats keep their numbers, and finish before a retry", async () => {
      const queue = await create("repeats");
      const [sent, failed] = [[] as string[], Promise.withResolvers<void>()];
      const failures: string[] = [];
      await using _ = queue.work(
        (job) =>
          Promise.all(["a", "b", "c"].map((to) =>
            job.step("mail", async () => {
              if (to === "a" && job.attempt === 1) throw failed.resolve();
              if (to === "b") await failed.promise.then(() => queue.show());
              sent.push(to);
              return to;
            })
          )),
        {
          onFailure: (error, { id, attempt }) => void failures.push(`${id} ${attempt} ${error}`),
        },
      );
      const { id } = await queue.put(null);
      assertEquals(await queue.result(id), ["a", "b", "c"]);
      assertEquals([sent, failures], [["c", "b", "a"], [`${id} 1 undefined`]]);
    });

    await t.step("failed attempts and faulty callbacks are logged with their stacks", async () => {
      const queue = await create("logged", { attempts: 1 });
      const [lines, { error }] = [[] as string[], console];
      console.error = (line) => lines.push(line);
      try {
        await using _ = queue.work(() => JSON.parse("{"));
        const { id } = await queue.put(null);
        await failureOf(queue.result(id));
        assertMatch(String(lines[0]), new RegExp(`${id}.*SyntaxError[^]*api_test.ts`));
        for (const onError of [() => JSON.parse("{"), () => Promise.reject(new Error("async"))]) {
          await failureOf(api.queue("missing").work(() => {}, { onError }).closed);
        }
        assertEquals(lines.filter((line) => line.includes("onError")).length, 2);
      } finally {
        console.error = error;
      }
    });

    await t.step("many jobs run once each, within the worker's concurrency", async () => {
      const queue = await create("many");
      const seen: Json[] = [];
      let [running, peak] = [0, 0];
      const jobs = Array.from({ length: 300 }, (_, body) => ({ body }));
      const ids = await queue.putMany(jobs);
      await using _ = queue.work(async (job) => {
        peak = Math.max(peak, ++running);
        seen.push(job.body);
        if (Number(job.body) % 3 === 0) await job.progress(1);
        running--;
        return "r".repeat(40_000);
      }, { concurrency: 40 });
      for (const { id } of ids) await queue.result(id);
      assertEquals(seen, jobs.map(({ body }) => body));
      assert(peak > 1 && peak <= 40);
    });

    await t.step("done with then commits everything or nothing", async () => {
      const [queue, next] = [await create("first"), await create("second")];
      const then = (operand: number) => ({
        if: [{ key: "paid", target: "version", operator: "=", operand } as const],
        keys: [{ type: "put", key: "paid", value: operand } as const],
        jobs: [{ queue: "second", body: operand }],
      });
      await using _ = queue.work(async (job) => {
        const { code } = await failureOf(job.done(null, { then: then(7) }));
        await job.done(code, { then: then(0) });
      });
      assertEquals(await queue.result((await queue.put(null)).id), "COMPARE_FAILED");
      assertEquals((await api.kv.get("paid"))?.value, 0);
      assertEquals((await next.peek()).jobs.map(({ body }) => body), [0]);
    });

    await t.step(
      "a rejection, a timeout and an invalid result each leave their reason",
      async () => {
        const queue = await create("dead", { attempts: 1, runTimeoutMs: 20 });
        await using _ = queue.work((job) => {
          if (job.body === "rejected") throw new ClusterError("REJECT", "no");
          return job.body === "ran longer" ? aborted(job) : NaN;
        });
        for (const body of ["rejected", "ran longer", "NaN"]) {
          const { code, message } = await failureOf(queue.result((await queue.put(body)).id));
          assert(code === "JOB_FAILED" && message.includes(body), message);
        }
        assertEquals(await queue.purge({ state: "dead" }), 3);
      },
    );

    await t.step(
      "cancel and close abort a handler, whose return does not finish the job",
      async () => {
        const queue = await create("abort");
        const second = Promise.withResolvers<void>();
        const worker = queue.work(async (job) => {
          if (job.body === 1) await queue.cancel(job.id);
          else second.resolve();
          await aborted(job);
        });
        const ids = await queue.putMany([{ body: 1 }, { body: 2 }]);
        await second.promise;
        await worker.close({ timeoutMs: 0 });
        const jobs = await Promise.all(ids.map(({ id }) => queue.job(id)));
        assertEquals(jobs.map((job) => [job.state, job.failures + job.losses]), [["cancelled", 0], [
          "ready",
          0,
        ]]);
        assertEquals(
          (await failureOf(queue.result(ids[1]!.id, { timeoutMs: 20 }))).code,
          "TIMEOUT",
        );
      },
    );

    await t.step("mistakes are named, and enqueue nothing", async () => {
      const queue = await create("mail");
      assertEquals(
        (await failureOf(api.queue("mial").work(() => {}).closed)).code,
        "QUEUE_NOT_FOUND",
      );
      const mistakes: [unknown, object, string][] = [
        [1, { delay: 5 }, '"delayMs"?'],
        [1, { priority: 10 }, "0 to 9"],
        [1, { at: 0, delayMs: 1 }, "either"],
        [1, { at: Date.now() * 2 }, "366 days"],
        [undefined, {}, '"body" is missing'],
        [1n, {}, "not JSON"],
        ["x".repeat(524_288), {}, "the limit is 524288"],
        ['"'.repeat(262_000), {}, "escaped"],
      ];
      for (const [body, options, expected] of mistakes) {
        const { message } = await failureOf(queue.put(body as Json, options));
        assert(message.includes(expected), message);
      }
      assertEquals((await queue.show()).totals.put, 0);
    });
  });
}

Deno.test("a service's reply that cannot be stored makes its job dead at once", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found({ volatileTransactions: true });
  await using client = await connect({ clusterip: [node.address] });
  const replies = [NaN, "x".repeat(70_000), "x".repeat(2_000_000)] as Json[];
  const reply = (index: unknown) => replies[index as number] as Json;
  node.handle("local", reply, { transactional: true });
  await using _ = await client.offer({ offered: reply }, { transactional: true });
  await Promise.all(
    ["local", "offered"].flatMap((to) =>
      [false, true].map(async (transactional) => {
        const queue = node.queue(`${to}-${transactional}`);
        await queue.create({ to, transactional, backoffMs: 0 });
        for (const { id } of await queue.putMany(replies.map((_, body) => ({ body })))) {
          const { message } = await failureOf(queue.result(id));
          assertMatch(message, /rejected.*cannot be stored/, `${queue.name}: ${message}`);
        }
      })
    ),
  );
});

Deno.test("one trace leads from a put to the service that runs the job", async () => {
  await using collector = new OtelCollector();
  await using cluster = new LocalCluster();
  const node = await cluster.found({ trace: `${collector.url},1` });
  node.handle("send", (_body, { trace }) => trace);
  const queue = node.queue("mail");
  await queue.create({ to: "send" });
  const { id } = await queue.put(null);
  assertEquals(await queue.result(id), id);
  await node.leave();
  const [put, run, serve] = ["enqueue mail", "run mail", "serve send"].map((name) =>
    collector.named(name)[0]!
  );
  assertEquals([run!.parentSpanId, serve!.parentSpanId], [put!.spanId, run!.spanId]);
});
