import type {
  Delivery,
  QueueEngine,
  QueueRequest,
} from "../../../../lib/messaging/queues/protocol/mod.ts";

/** Applies seeded operations to batches of jobs, and returns what any engine must agree on. */
export async function batchHistory(engine: QueueEngine, seed: number): Promise<unknown[]> {
  const queue = `batches-${seed}`;
  const random = (below: number) => (seed = seed * 48_271 % 2_147_483_647) % below;
  const ask = <Request extends QueueRequest>(request: Request) =>
    engine.execute(request, { timeoutMs: 30_000 });
  const history: unknown[] = [];
  const ids: string[] = [];
  const anyId = () => ids[random(ids.length)]!;
  const view = ({ id, body }: { id: string; body?: unknown }) => [ids.indexOf(id), body];
  await ask({ op: "create", queue, options: { leaseMs: 600_000, backoffMs: 0 } });
  let { consumer } = await ask({ op: "open", queue });
  let cursor = 0;
  let held: Delivery[] = [];

  const put = async () => {
    const jobs = Array.from({ length: 1 + random(150) }, (_, n) => ({
      body: `é\t${ids.length + n}`.repeat(random(50) === 0 ? 500 : 1),
      ...random(60) === 0 && { priority: 1 },
      ...random(60) === 0 && { id: `${ids.length + n}` },
    }));
    const request = { op: "put", queue, jobs, requestId: `${queue} ${ids.length}` } as const;
    ids.push(...(await ask(request)).jobs.map(({ id }) => id));
    return (await ask(request)).jobs.map(view);
  };
  const take = async () => {
    const request = { op: "take", queue, consumer, cursor, max: 25 + random(90) } as const;
    let reply = await ask(request);
    if (random(6) === 0) reply = await ask({ ...request, max: 5 });
    cursor = reply.cursor;
    held.push(...reply.jobs);
    return reply.jobs.map((job) => [view(job), job.attempt, job.checkpoint]);
  };
  const settle = async () => {
    const settle = held.splice(random(2) * random(40), random(120)).reverse().map(({ token }) =>
      random(80) === 0
        ? { token, action: "fail" as const }
        : { token, action: "done" as const, ...random(200) === 0 && { result: 1 } }
    );
    const refusals = async () =>
      Object.keys((await ask({ op: "settle", queue, settle })).refused).length;
    return [await refusals(), await refusals()];
  };
  const reopen = async () => {
    await ask({ op: "close", queue, consumer });
    ({ consumer } = await ask({ op: "open", queue }));
    [cursor, held] = [0, []];
  };
  const operations: (() => Promise<unknown>)[] = [
    ...[put, put, put, take, take, take, settle, settle, settle, reopen],
    () => ask({ op: "cancel", queue, id: anyId() }),
    () => ask({ op: "purge", queue, ids: [anyId()] }),
    () => ask({ op: "purge", queue, state: "ready", limit: 1 + random(40) }),
    () => ask({ op: "save", queue, token: held.at(-3)?.token ?? "none", checkpoint: 1 }),
    () => ask({ op: "job", queue, id: anyId() }).then((job) => [view(job), job.state, job.result]),
  ];

  await put();
  for (let step = 0; step < 100; step++) {
    history.push(await operations[random(operations.length)]!().catch(({ code }) => code));
    const { counts, totals } = await ask({ op: "show", queue });
    history.push({ counts, totals });
  }
  await put();
  await take();
  for (const state of ["ready", "running", "done"] as const) {
    const request = { op: "peek", queue, state, limit: 45 } as const;
    let page = await ask(request);
    const { jobs } = page;
    while (page.next !== null) {
      jobs.push(...(page = await ask({ ...request, after: page.next })).jobs);
    }
    const listed = jobs.map((job) => JSON.stringify([view(job), job.result]));
    history.push(state === "ready" ? listed : listed.sort());
  }
  return history;
}
