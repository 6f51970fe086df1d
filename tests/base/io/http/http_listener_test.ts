import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { listenForHttp } from "../../../../lib/base/io/http/mod.ts";

const HERE = { host: "127.0.0.1", port: 0 };

Deno.test("an answer that is under way when the listener closes is sent to its end", async () => {
  const asked = Promise.withResolvers<void>();
  const answer = Promise.withResolvers<Response>();
  const listener = listenForHttp(HERE, () => {
    asked.resolve();
    return answer.promise;
  });
  const { host, port } = listener.address;
  const response = fetch(`http://${host}:${port}/`);
  await asked.promise;
  const closed = listener.close();
  answer.resolve(new Response("to its end"));
  assertEquals(await (await response).text(), "to its end");
  await closed;
});

Deno.test("an address that another program has is refused with the flag that chooses another", async () => {
  const listener = listenForHttp(HERE, () => Promise.resolve(new Response()));
  const again = () => listenForHttp(listener.address, () => Promise.resolve(new Response()));
  const { code, message } = assertThrows(again, ClusterError);
  assertEquals(code, "ADDRESS_TAKEN");
  assertStringIncludes(message, "--http");
  await listener.close();
});

Deno.test("a listener without requests closes, though a client keeps its connection", async () => {
  const listener = listenForHttp(HERE, () => new Response("hello"));
  const { host, port } = listener.address;
  assertEquals(await (await fetch(`http://${host}:${port}/`)).text(), "hello");
  await listener.close();
});

Deno.test("the HTTP server restarts soon after running out of file descriptors", async () => {
  const { serve } = Deno;
  const failure = Promise.withResolvers<void>();
  // The runtime ends a server so, whose connections stay open.
  const failing = (...given: Parameters<typeof serve>) => {
    const { addr, finished } = serve(...given);
    return { addr, finished: Promise.race([finished, failure.promise]) };
  };
  Deno.serve = failing as unknown as typeof serve;
  const listener = listenForHttp(HERE, () => new Response("hello"));
  Deno.serve = serve;
  const { host, port } = listener.address;
  const open = await Deno.connect({ hostname: host, port });
  failure.reject(new Error("Too many open files"));
  assertEquals(await open.read(new Uint8Array(1)).catch(() => null), null, "it holds a file");
  open.close();
  const ask = () => fetch(`http://${host}:${port}/`).then((answer) => answer.text(), () => "");
  let answer = "";
  for (let tries = 0; answer === "" && tries < 10_000; tries++) answer = await ask();
  assertEquals(answer, "hello");
  await listener.close();
});
