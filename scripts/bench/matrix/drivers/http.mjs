// Muster's HTTP API through `node:http`, with connections kept alive, for driver.mjs.
// deno-lint-ignore-file explicit-module-boundary-types -- driver.mjs shows each method's use
import { deepStrictEqual, ok } from "node:assert";
import { Buffer } from "node:buffer";
import http from "node:http";
import { env } from "node:process";
import { createInterface } from "node:readline";

const HEARTBEAT_MS = 1_000;
const TAKE_WAIT_MS = 100;
/** Idle connections are closed before the server would close them under a request. */
const agent = new http.Agent({ keepAlive: true, timeout: 2_000 });
const headers = { "content-type": "application/json" };
if (env.MUSTER_TOKEN) headers.authorization = `Bearer ${env.MUSTER_TOKEN}`;

function open(method, path, body) {
  return new Promise((resolve, reject) => {
    http.request(`${env.BENCH_HTTP}/api/v1/${path}`, { method, agent, headers }, resolve)
      .on("error", reject).end(JSON.stringify(body));
  });
}

async function send(method, path, body) {
  const response = await open(method, path, body);
  const chunks = [];
  await new Promise((resolve, reject) => {
    response.on("data", (chunk) => chunks.push(chunk)).on("end", resolve).on("error", reject);
  });
  const text = Buffer.concat(chunks).toString();
  if (response.statusCode >= 300) throw new Error(`${response.statusCode} ${text.trim()}`);
  return text === "" ? undefined : JSON.parse(text);
}

/** Follows "Consuming" in docs/reference/queue-protocol.md. */
async function consume(queue, max, handler, signal, onError) {
  const ask = (op, body) => send("POST", `queues/${queue}/${op}`, body);
  const { consumer } = await ask("open", {});
  const timer = setInterval(() => ask("heartbeat", { consumer }).catch(onError), HEARTBEAT_MS);
  let cursor = 0;
  let settle = [];
  try {
    while (!signal.aborted || settle.length > 0) {
      const taken = await ask("take", { consumer, cursor, max, settle, waitMs: TAKE_WAIT_MS });
      deepStrictEqual(taken.refused, {});
      cursor = taken.cursor;
      for (const { body } of taken.jobs) handler(body);
      settle = taken.jobs.map(({ token }) => ({ token, action: "done" }));
    }
  } finally {
    clearInterval(timer);
  }
  await ask("close", { consumer });
}

export function connect() {
  return {
    put: (key, value) => send("PUT", `kv/${key}`, value),
    get: async (key) => (await send("GET", `kv/${key}`)).value,
    call: (service, body) => send("POST", `call/${service}?timeout=60s`, body),
    async stream(service, body, onChunk) {
      const input = await open("POST", `call/${service}?stream=true`, body);
      let last = {};
      for await (const line of createInterface({ input })) {
        if (line === "") continue;
        last = JSON.parse(line);
        if ("chunk" in last) onChunk(last.chunk);
      }
      ok("result" in last, `The stream failed: ${last.error?.message}`);
    },
    enqueue: (queue, body) => send("POST", `queues/${queue}/jobs`, body),
    work(queue, concurrency, handler, onError) {
      const stop = new AbortController();
      const ended = consume(queue, concurrency, handler, stop.signal, onError).catch(onError);
      return () => {
        stop.abort();
        return ended;
      };
    },
    async publishAll(topic, body, count) {
      for (let sent = 0; sent < count; sent++) await send("POST", `publish/${topic}`, body);
    },
  };
}
