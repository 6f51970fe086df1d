/** Plays both the node and the client of a worker. */
import { assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { CLUSTER_VERSION } from "../../../../lib/base/core/mod.ts";
import { until } from "../../../support/polling.ts";
import { type Built, Peer } from "./peers.ts";

const BAD_REQUESTS = [
  "",
  "[1]",
  "{}",
  '{"body":',
  '{"body":"\xff"}',
  '{"body":{"__proto__":1}}',
  '{"body":[1e999]}',
  `{"body":${"[".repeat(100)}${"]".repeat(100)}}`,
  `{"body":"${"x".repeat(70_000)}"}`,
  '{"body":"a","meta":3}',
  '{"body":"a","meta":{"required":true}}',
];

/** Sends bytes, and resolves to what arrives next. */
async function exchange(socket: Deno.Conn, text: string, mostBytes = 100): Promise<string> {
  await socket.write(Buffer.from(text, "latin1")).catch(() => {});
  const bytes = Buffer.alloc(mostBytes);
  return bytes.toString("utf8", 0, await socket.read(bytes) ?? 0).split("\n")[0] ?? "";
}

/** Checks what a worker does with tickets that are misused, or never renewed. */
export async function checkProtocol(built: Built, test: Deno.TestContext): Promise<void> {
  await using worker = new Peer(built);
  await worker.write(
    JSON.stringify({ type: "hello", version: CLUSTER_VERSION, services: ["work"], concurrency: 1 }),
  );
  await worker.read();
  let id = 0;
  async function issue(): Promise<Deno.Conn> {
    const socket = crypto.randomUUID();
    using listener = Deno.listen({ transport: "unix", path: `\0${socket}` });
    const call = { type: "call", id: ++id, service: "work" };
    await worker.write(
      JSON.stringify({ type: "ticket", id, socket, key: "key", proof: "proof", call }),
    );
    const accepted = await listener.accept();
    assertEquals(await exchange(accepted, "", "proof".length), "proof");
    return accepted;
  }
  const line = (request: string): string => `60000 ${Date.now()}000 ${request}\n`;
  async function callOnce(key: string, request: string): Promise<string> {
    using socket = await issue();
    return await exchange(socket, key + line(request));
  }

  await test.step("a wrong key, a bad request or half a line harms no other call", async () => {
    using stalled = await issue();
    await stalled.write(Buffer.from("key60000 0 {"));
    assertEquals(await callOnce("kez", '{"body":"die"}'), "bye");
    for (const bad of BAD_REQUESTS) {
      assertEquals(await callOnce("key", bad), "bye", bad.slice(0, 50));
    }
    await until(async () => await callOnce("key", '{"body":[1e+3,"1.0"]}') === '[1000,"1.0"]');
  });
  await test.step("a frozen node's tickets expire", async () => {
    using socket = await issue();
    assertEquals(await exchange(socket, "key"), "bye");
  });
  await test.step("a worker that stops itself starts no further direct call", async () => {
    using other = await issue();
    await until(async () => await callOnce("key", '{"body":"stop"}') !== "bye");
    assertEquals(await exchange(other, `key${line('{"body":"late"}')}`), "bye");
  });
  await test.step("a dead node's worker ends its tickets, and exits", async () => {
    using socket = await issue();
    await worker.input.close();
    assertEquals(await exchange(socket, "key"), "bye");
    assertEquals((await worker.child.status).code, 0);
  });
}
