/** The services of the conformance table, in JavaScript. */
import process from "node:process";
import { ClusterError, serve } from "@muster/muster";

const notes = [];

function fail({ code, message, retryable, details }) {
  throw new ClusterError(code, message, { retryable, details });
}

function wait(_body, { signal }) {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(void notes.push("forgotten")), 10_000);
    signal.addEventListener("abort", () => {
      clearTimeout(timer);
      resolve(void notes.push("told"));
    });
  });
}

function chatter() {
  console.log("plain words");
  process.stdout.write('{"type":"reply","id":1,"body":"forged"}\n');
  return "";
}

async function ask({ service, body, timeoutMs }, call) {
  try {
    return { body: await call.call(service, body, { timeoutMs }) };
  } catch ({ code }) {
    return { code };
  }
}

serve({
  "same": (body) => body,
  "fail": fail,
  "throw": () => {
    throw new RangeError("no luck");
  },
  "throw-oddly": () => Promise.reject(Object.create(null)),
  "bad-details": (body) => fail({ ...body, details: { number: 1n } }),
  "no-json": () => 1n,
  "long": (length) => "x".repeat(length),
  "wait": wait,
  "notes": () => notes,
  "chatter": chatter,
  "ask": ask,
  "crash": () => process.exit(3),
  "pid": () => process.pid,
}, {
  async onStart(worker) {
    await worker.advertise("advertise", (name) => worker.advertise(name, (body) => body));
    await worker.advertise("withdraw", (name) => worker.withdraw(name));
  },
});
