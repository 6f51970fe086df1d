/** The web program behind the proxy, which speaks HTTP/1.1 and h2c. Its argument is its port. */
import { createHash } from "node:crypto";
import { setImmediate, setTimeout as delay } from "node:timers/promises";

const blob = Deno.readFileSync("blob");
let openResponses = 0;

Deno.serve({
  hostname: "127.0.0.1",
  port: Number(Deno.args[0]),
  onListen: () => {},
  // Clients cancel uploads on purpose.
  onError: () => new Response(null, { status: 500 }),
}, async (request) => {
  const { pathname, search } = new URL(request.url);
  switch (pathname) {
    case "/blob":
      return new Response(blob);
    case "/checksum":
      return new Response(await checksumOf(request));
    case "/download":
      return new Response(blob, { headers: { "content-disposition": "attachment" } });
    case "/echo":
      return new Response(await request.bytes());
    case "/endless":
      return endless(blob.subarray(0, Number(search.slice(1) || 65_536)), Infinity, "image/png");
    case "/endless-hex":
      return endless(hex(32_768), Infinity, "text/plain");
    case "/endless-zeros":
      return endless(new Uint8Array(65_536), Infinity, "text/plain");
    case "/events":
      return endless(new TextEncoder().encode("data: café\n\n"), 3, "text/event-stream");
    case "/lines":
      return endless(new TextEncoder().encode('{"café":1}\n'), 1, "application/x-ndjson");
    case "/open":
      return new Response(`${openResponses}`);
    case "/slow":
      return new Response(await delay(1_000, "ok"));
    case "/socket":
      return echoSocket(request);
    case "/stall":
      return await new Promise<never>(() => {});
    case "/text":
      return text(request);
  }
  return new Response("ok");
});

/** The first bytes of the blob, as text that compresses to about half. */
function hex(bytes: number): Uint8Array<ArrayBuffer> {
  return new TextEncoder().encode(blob.subarray(0, bytes).toHex());
}

function text(request: Request): Response {
  const headers = { "content-type": "text/plain", etag: '"1"' };
  if (request.headers.get("if-none-match") !== headers.etag) {
    return new Response(hex(4 << 20), { headers });
  }
  return new Response(null, { status: 304, headers });
}

async function checksumOf({ body }: Request): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of body ?? []) hash.update(chunk);
  return hash.digest("hex");
}

/** Sends a piece `count` times, and stays open until it is cancelled. */
function endless(piece: Uint8Array, count: number, type: string): Response {
  openResponses++;
  const body = new ReadableStream({
    async pull(controller) {
      // Other requests get their turn.
      await setImmediate();
      for (let left = Math.min(count, 64); left > 0; left--, count--) controller.enqueue(piece);
    },
    cancel: () => void openResponses--,
  });
  return new Response(body, { headers: { "content-type": type } });
}

function echoSocket(request: Request): Response {
  const { socket, response } = Deno.upgradeWebSocket(request);
  socket.onmessage = ({ data }) => socket.send(data);
  return response;
}
