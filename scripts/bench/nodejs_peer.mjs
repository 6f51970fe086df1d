/** A caller or responder of `nodejs.ts`: ROLE SYSTEM ADDRESS SERVICE [IN_FLIGHT DURATION_MS]. */
import process from "node:process";

const [role, system, address, service, inFlight, durationMs] = process.argv.slice(2);
const BODY = { name: "Ada", padding: "x".repeat(73) }; // 100 bytes as JSON

async function muster() {
  const cluster = await (await import("@muster/muster")).connect(address);
  return {
    call: () => cluster.call(service, BODY),
    respond: () => cluster.offer({ [service]: (body) => body }),
  };
}

async function nats() {
  const connection = await (await import("@nats-io/transport-node")).connect({ servers: address });
  const callback = (_, message) => message.respond(JSON.stringify(message.json()));
  return {
    call: async () =>
      (await connection.request(service, JSON.stringify(BODY), { timeout: 5_000 })).json(),
    respond() {
      connection.subscribe(service, { callback });
      return connection.flush();
    },
  };
}

/** @type {(call: () => Promise<unknown>, forMs: number) => Promise<number>} */
async function callsPerSecond(call, forMs) {
  let [calls, isOver] = [0, false];
  const startedAt = performance.now();
  setTimeout(() => isOver = true, forMs);
  await Promise.all(Array.from({ length: Number(inFlight) }, async () => {
    for (; !isOver; calls++) await call();
  }));
  return calls / (performance.now() - startedAt) * 1_000;
}

const { call, respond } = await (system === "nats" ? nats() : muster());
if (role === "respond") {
  await respond();
  console.log("ready");
} else {
  await callsPerSecond(call, Number(durationMs) / 2); // warm-up
  console.log(`rate ${await callsPerSecond(call, Number(durationMs))}`);
}
