/** A publisher or subscriber of `events.ts`: ROLE SYSTEM ADDRESS [SUBSCRIBERS DURATION_MS]. */
import process from "node:process";

const [role, system, address, subscribers, durationMs] = process.argv.slice(2);
const BODY = { name: "Ada", padding: "x".repeat(73) }; // 100 bytes as JSON
// In both systems, subscribers acknowledge each burst, and the publisher stays a few bursts ahead.
const BURST = 2_000;
const BURSTS_AHEAD = 4;

async function muster() {
  const { connect, join } = await import("../../lib/mod.ts");
  const clusterip = [address];
  return system === "member" ? join({ clusterip, port: 0, voter: false }) : connect({ clusterip });
}

async function nats() {
  const connection = await (await import("@nats-io/transport-node")).connect({ servers: address });
  return {
    publish: (topic, body) => connection.publish(topic, JSON.stringify(body)),
    subscribe(topic, handler) {
      connection.subscribe(topic, { callback: (_, message) => handler(message.json()) });
      return connection.flush();
    },
  };
}

const bus = await (system === "nats" ? nats() : muster());
if (role === "subscribe") {
  let received = 0;
  await bus.subscribe("bench.data", () => {
    if (++received % BURST === 0) bus.publish("bench.ack", process.pid);
  });
  console.log(`ready ${process.pid}`);
} else {
  const acknowledged = new Map();
  let [bursts, wake] = [0, () => {}];
  await bus.subscribe("bench.ack", (pid) => {
    acknowledged.set(pid, (acknowledged.get(pid) ?? 0) + 1);
    wake();
  });
  const slowest = () =>
    acknowledged.size < Number(subscribers) ? 0 : Math.min(...acknowledged.values());
  const catchUp = async (ahead) => {
    while (bursts - slowest() > ahead) await new Promise((resolve) => wake = resolve);
  };
  const deliveriesPerSecond = async (forMs) => {
    const [startedAt, before] = [performance.now(), bursts];
    while (performance.now() - startedAt < forMs) {
      for (let count = 0; count < BURST; count++) bus.publish("bench.data", BODY);
      bursts++;
      await catchUp(BURSTS_AHEAD);
    }
    await catchUp(0);
    return (bursts - before) * BURST * Number(subscribers) / (performance.now() - startedAt) *
      1_000;
  };
  setTimeout(() => {
    throw new Error("A subscriber has lost events");
  }, 2 * Number(durationMs) + 30_000);
  await deliveriesPerSecond(Number(durationMs) / 2); // warm-up
  console.log(`rate ${await deliveriesPerSecond(Number(durationMs))}`);
}
