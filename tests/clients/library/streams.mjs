// The services of stream_cases.ts. The argument is a member's address.
import process from "node:process";

// Only the project that the test installs can resolve this name.
const PACKAGE = "@muster/muster";
const { ClusterError, connect, serve } = await import(PACKAGE);

let produced;

await serve({
  *count(n) {
    for (let i = 0; i < n; i++) yield i;
    return "done";
  },
  async *endless() {
    produced = { chunks: 0, running: true };
    try {
      while (++produced.chunks) yield "é".repeat(511);
    } finally {
      produced.running = false;
    }
  },
  progress: () => produced,
  async *broken(how) {
    yield 1;
    if (how === "large") yield "x".repeat(65_536);
    throw new ClusterError("SOLD_OUT", "No more");
  },
  handover: ({ service, body }, context) => context.forward(service, body),
  mirror: (_, context) => context.incoming,
  async *nested({ service, body }, context) {
    const stream = context.stream(service, await context.call("echo", body));
    yield* stream;
    return await stream.result;
  },
  announce: (event, context) => context.publish(context.client ?? "out", event, { wait: true }),
  async overhear(address) {
    const client = await connect({ clusterip: [address] });
    const heard = [];
    const onLost = () => client.publish("news.back", "reconnected");
    const events = await client.subscribe("news.*", { group: "g", onLost });
    client.publish("listening");
    for await (const { topic, body } of events) {
      heard.push(body);
      if (topic === "news.back") break;
    }
    await client.offer({ checked: () => 0 }, { schemas: { checked: { type: "string" } } });
    heard.push(
      await new Promise((resolve, reject) =>
        client.onNotify(resolve).then(() => client.call("announce", "private")).catch(reject)
      ),
    );
    await client.close();
    return heard;
  },
  async converse(n) {
    const client = await connect({ clusterip: [process.argv[2]] });
    const stream = client.stream("mirror");
    let total = 0;
    await stream.send("x".repeat(30_000));
    for await (const chunk of stream) {
      total += chunk.length;
      if (--n > 0) await stream.send(chunk);
      else stream.end();
    }
    await client.close();
    return total;
  },
});
