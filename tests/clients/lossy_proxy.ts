import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { type JsonObject, parseAddress } from "../../lib/base/core/mod.ts";
import { FrameDecoder } from "../../lib/base/wire/mod.ts";

/** Forwards connections to a node, and can cut one in place of delivering an answer. */
export async function lossyProxy(
  target: string,
  onRequest?: (message: JsonObject) => void,
): Promise<
  AsyncDisposable & {
    address: string;
    dropNext(text: string): Promise<void>;
    dropAll(text: string | undefined): void;
    /** Delivers no more answers on the connections that are open, and does not close them. */
    silence(): void;
  }
> {
  const sockets: Socket[] = [];
  let trap: { text: string; resolve?(): void } | undefined;
  const server = createServer((client) => {
    const node = connect(parseAddress(target));
    const cut = () => [client, node].forEach((socket) => socket.destroy());
    for (const socket of [client, node]) sockets.push(socket.on("error", cut).on("close", cut));
    if (onRequest !== undefined) client.on("data", decoding(onRequest));
    client.pipe(node).on("data", (chunk) => {
      if (trap === undefined || !chunk.includes(trap.text)) return void client.write(chunk);
      trap.resolve?.();
      if (trap.resolve !== undefined) trap = undefined;
      cut();
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    dropNext: (text) => new Promise((resolve) => trap = { text, resolve }),
    dropAll: (text) => trap = text === undefined ? undefined : { text },
    silence: () => sockets.forEach((socket) => socket.removeAllListeners("data")),
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await once(server.close(), "close");
    },
  };
}

function decoding(onMessage: (message: JsonObject) => void): (chunk: Uint8Array) => void {
  const decoder = new FrameDecoder();
  return (chunk) => {
    while (chunk.length > 0) {
      const space = decoder.space();
      const part = chunk.subarray(0, space.length);
      space.set(part);
      decoder.filled(part.length);
      chunk = chunk.subarray(part.length);
      for (let text; (text = decoder.next()) !== undefined;) {
        [JSON.parse(text)].flat().forEach(onMessage);
      }
    }
  };
}
