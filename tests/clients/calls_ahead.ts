import { assertEquals } from "@std/assert";
import { TextLineStream } from "@std/streams/text-line-stream";
import { CLUSTER_VERSION } from "../../lib/base/core/mod.ts";
import type { WorkerHost } from "./worker_host.ts";

/** Plays a node that sends calls ahead, if the worker takes them. */
export async function checkCallsAhead(host: WorkerHost): Promise<void> {
  await using worker = host.spawn();
  const input = worker.stdin.getWriter();
  const lines = worker.stdout.pipeThrough(new TextDecoderStream()).pipeThrough(new TextLineStream())
    .getReader();
  const send = (...messages: object[]) =>
    input.write(
      new TextEncoder().encode(messages.map((each) => `${JSON.stringify(each)}\n`).join("")),
    );
  const read = async () => JSON.parse((await lines.read()).value ?? "");
  const call = { type: "call", timeoutMs: 60_000 };
  const ahead = (id: number) => ({ ...call, id, service: "same", body: id, ahead: true });
  try {
    await send({
      type: "hello",
      services: ["same", "ask"],
      concurrency: 1,
      version: CLUSTER_VERSION,
      capabilities: ["advertise"],
    });
    let ready = await read();
    for (; ready.type !== "ready"; ready = await read()) {
      await send({ type: "reply", id: ready.id });
    }
    if (ready.ahead !== true) return;
    await send({ ...call, id: 1, service: "ask", body: { service: "other", body: 1 } });
    const nested = await read();
    await send(ahead(2), ahead(3), { type: "recall" });
    assertEquals(await read(), { type: "returned", ids: [2, 3] });
    await send(ahead(3), ahead(4), { type: "reply", id: nested.id, body: 1 });
    for (const id of [1, 3, 4]) assertEquals((await read()).id, id);
  } finally {
    await input.close();
    await worker.status;
    await lines.cancel();
  }
}
