// Never run. `deno task check` reads it, and so does `tsc` with the npm package's declarations.
import {
  type ClusterClient,
  defineContract,
  type Job,
  type Json,
  type Middleware,
  type NewJob,
  type Node,
  type Queue,
  type Schema,
  serve,
  type Typed,
  type TypedHandler,
  type TypedJob,
  typeOnly,
} from "../../../lib/mod.ts";

interface Order {
  id: number;
  items: readonly string[];
}

declare const date: Schema<string, Date>;
declare const order: Order;
type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? []
  : [never];
/** `is<T>()(value)` compiles only if the value has exactly that type, and so not `any`. */
declare function is<Wanted>(): <Given>(value: Given, ...proof: Same<Wanted, Given>) => void;

const app = defineContract({
  services: {
    greet: { body: typeOnly<{ name: string }>(), reply: typeOnly<string>() },
    tomorrow: { body: date, reply: date },
    ping: {},
    count: { body: typeOnly<number>(), chunk: date, incoming: date, reply: typeOnly<"end">() },
  },
  queues: {
    orders: { body: typeOnly<Order>(), result: date, signals: { paid: date } },
    emails: { body: date, result: typeOnly<number>() },
    cleanup: {},
  },
  topics: { "orders.new": typeOnly<Order>(), "orders.*.shipped": date, tick: typeOnly<void>() },
});
type App = typeof app;

export async function calls(node: Node, client: ClusterClient): Promise<void> {
  const cluster: Typed<App, ClusterClient> = app.bind(client);
  is<string>()(await cluster.call("greet", { name: "Ada" }, { timeoutMs: 1 }));
  is<Date>()(await app.bind(node).call("tomorrow", "2030-01-01"));
  is<unknown>()(await cluster.call("ping"));
  is<Date[]>()(await cluster.call("count", 1));
  is<Json>()(await cluster.untyped.call("anything"));
  for await (const { reply } of cluster.query("tomorrow", "")) is<Date | undefined>()(reply);
  // @ts-expect-error: a wrong name
  await cluster.call("gret", { name: "Ada" });
  // @ts-expect-error: a wrong field
  await cluster.call("greet", { nam: 1 });
  // @ts-expect-error: no body
  await app.bind(node).call("greet");
  // @ts-expect-error: a body that it does not take
  await cluster.call("ping", 1);
  // @ts-expect-error: the output in place of the input
  await cluster.call("tomorrow", new Date());
  // @ts-expect-error: a wrong body
  cluster.query("greet", 1);
  // @ts-expect-error: a node has no offer
  await app.bind(node).offer({});
  // @ts-expect-error: a missing await
  app.bind(Promise.resolve(client));
  // @ts-expect-error: no services are declared
  await defineContract({ topics: {} }).bind(node).call("greet");

  await using stream = cluster.stream("count", 3);
  for await (const chunk of stream) is<Date>()(chunk);
  is<"end">()(await stream.result);
  // @ts-expect-error: a wrong chunk
  await stream.send(1);

  await cluster.transact(async (tx) => {
    is<string>()(await tx.call("greet", { name: "Ada" }));
    tx.queue("orders").put(order);
    // @ts-expect-error: a wrong name
    await tx.call("gret", { name: "Ada" });
    // @ts-expect-error: a wrong body
    tx.queue("orders").put("order");
  });
  await cluster[Symbol.asyncDispose]();
}

export async function handlers(node: Node, client: ClusterClient): Promise<void> {
  const greet: TypedHandler<App, "greet"> = ({ name }) => name;
  app.bind(node).handle("greet", greet);
  app.bind(node).handle("tomorrow", async (today, context) => {
    is<Date>()(today);
    is<string>()(await context.call("greet", { name: "Ada" }));
    // @ts-expect-error: a wrong body
    await context.call("greet", {});
    // @ts-expect-error: a wrong topic
    await context.publish("orders.old", order);
    return context.forward("tomorrow", "");
  });
  await serve(app.handlers({
    greet,
    ping: () => {},
    async *count(_, context) {
      for await (const chunk of context.incoming) yield chunk.toISOString();
      return "end" as const;
    },
  }));
  // @ts-expect-error: a wrong name
  app.handlers({ gret: () => "" });
  // @ts-expect-error: a wrong reply
  await app.bind(client).offer({ greet: () => Promise.resolve(1) });
  // @ts-expect-error: a wrong body
  app.bind(node).handle("greet", (body: number) => `${body}`);
  // @ts-expect-error: that service's reply does not fit
  app.handler("greet", (_, context) => context.forward("ping"));
  // @ts-expect-error: a wrong chunk
  app.handler("count", function* () {
    yield 1;
    return "end" as const;
  });
  // @ts-expect-error: not a schema
  defineContract({ services: { greet: { body: String } } });
}

export async function queues(cluster: Typed<App, Node>): Promise<void> {
  const orders = cluster.queue("orders");
  is<Date>()(await orders.result((await orders.put(order, { priority: 1 })).id));
  await orders.signal("id", "paid", "2030-01-01");
  await cluster.queue("cleanup").put(null);
  orders.work(async (job: TypedJob<App, "orders">) => {
    is<Order>()(job.body);
    is<Date | undefined>()((await job.waitFor("paid"))?.value);
    is<Date | undefined>()((await job.waitFor("again", { signal: "paid" }))?.value);
    const [email, child] = await job.children("both", [
      { queue: "emails", body: "" },
      { queue: "orders", body: order },
    ]);
    is<number | undefined>()(email.result);
    is<Date | undefined>()(child.result);
    const many = await job.children("many", [""].map((body) => ({ queue: "emails", body })));
    is<number | undefined>()(many[0]?.result);
    await job.done("", { then: { jobs: [{ queue: "emails", body: "" }] } });
    await cluster.transact((tx) => tx.done(job, ""));
    // @ts-expect-error: a wrong result
    await cluster.transact((tx) => tx.done(job, 1));
    // @ts-expect-error: a wrong result
    await job.done(1);
    // @ts-expect-error: a wrong signal
    await job.waitFor("payed");
    // @ts-expect-error: the body of another queue
    await job.children("wrong", [{ queue: "emails", body: order }]);
  });
  // @ts-expect-error: a wrong name
  cluster.queue("order");
  // @ts-expect-error: a wrong body
  await orders.put({ id: "1", items: [] });
  // @ts-expect-error: a wrong body
  await orders.putMany([{ body: 1 }]);
  // @ts-expect-error: a wrong result
  orders.work(() => 1);
  // @ts-expect-error: a wrong value
  await orders.signal("id", "paid", 1);
}

export async function events(cluster: Typed<App, ClusterClient>, id: string): Promise<void> {
  cluster.publish("orders.new", order);
  cluster.publish("tick");
  await cluster.publishAndWait(`orders.${id}.shipped`, "2030-01-01");
  await cluster.subscribe("orders.*", (body) => is<Order>()(body));
  await cluster.subscribe("orders.7.shipped", (body) => is<Date>()(body), { group: "a" });
  for await (const event of await cluster.subscribe("orders.>", { group: "a" })) {
    if (event.topic === "orders.new") is<Order>()(event.body);
    else is<Date>()(event.body);
  }
  // @ts-expect-error: a wrong topic
  cluster.publish("orders.old", order);
  // @ts-expect-error: a wrong body
  cluster.publish(`orders.${id}.shipped`, order);
  // @ts-expect-error: it matches no topic
  await cluster.subscribe("users.*");
}

export async function withoutContract(node: Node, job: Job): Promise<void> {
  const queue = node.queue("orders");
  is<Order>()(await queue.result<Order>("id"));
  is<Json>()(await queue.result("id"));
  await queue.put(order);
  await queue.putMany([{ body: order }]);
  await queue.signal("id", "paid", order);
  await node.schedule("nightly").set({ queue: "orders", body: order, everyMs: 1_000 });
  const put = { type: "put", key: "a", value: order } as const;
  await job.done(order, { then: { keys: [put], jobs: [{ queue: "a", body: order }] } });
  await Promise.all([job.save(order), job.progress(order), job.step("a", () => order)]);
  await job.children("a", [{ queue: "a", body: order }]);
  await node.kv.compareAndSet("a", { value: order }, order);
  await node.kv.transaction({ if: [], then: [put], else: [] });
  await node.transact((tx) =>
    tx.compare({ key: "a", target: "value", operator: "=", operand: order })
  );
  node.use({ handle: (_body, _context, next) => next(order) });
  node.use({ call: (request, next) => next({ ...request, body: order }) });
  // @ts-expect-error: a queue with a type takes only that
  await node.queue<number>("a").put(order);
  // @ts-expect-error: not JSON
  await job.done(1n);
}

/** What compiled against earlier releases. */
export async function earlierCode<Body>(
  queue: Queue<Body>,
  body: Body,
  job: NewJob,
): Promise<void> {
  await queue.put(body);
  const wider: Queue<unknown> = queue;
  const double: Pick<Queue, "result"> = { result: (): Promise<Json> => Promise.resolve(job.body) };
  is<Promise<Json>>()(double.result(wider.name) as ReturnType<Queue["result"]>);
  const middleware: Middleware = {};
  middleware.handle?.(null, null as never, (body?: Json) => Promise.resolve(body ?? null));
}

/** Test doubles of earlier releases, whose parameters have inferred types. */
export function earlierDoubles<Body extends { id: number }>(
  typed: Queue<Body>,
  queue: Queue,
  job: Job,
  middleware: Middleware,
): [Queue<Body>, Queue<{ id: number }>, Queue, Job] {
  const [bodies, values]: [Body[], Json[]] = [[], []];
  middleware.handle?.(null, null as never, (body) => Promise.resolve(body ?? null));
  return [
    { ...typed, put: (body) => (bodies.push(body), typed.put(body)) },
    typed,
    {
      ...queue,
      put: (body) => (values.push(body), queue.put(body)),
      result: (id) => Promise.resolve(id.length),
    },
    { ...job, done: (result = null) => (values.push(result), job.done(result)) },
  ];
}
