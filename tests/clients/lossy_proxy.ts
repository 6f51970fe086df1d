import type { Buffer } from "node:buffer";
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
    /** Closes the connections that are open. */
    cut(): void;
    /** Forwards later connections to another node. */
    redirect(to: string): void;
    /** Delays the answers to later connections. With `Infinity`, it hangs up on them. */
    admitAfter(ms: number): void;
    /** Hides the node in its member list, so that a client cannot bypass the proxy. */
    hideMembers(): void;
    /** The number of connections so far. */
    accepted(): number;
  }
> {
  const sockets: Socket[] = [];
  let trap: { text: string; resolve?(): void } | undefined;
  let delayMs = 0;
  let accepted = 0;
  let isHiding = false;
  const server = createServer((client) => {
    accepted++;
    if (delayMs === Infinity) return void client.destroy();
    const node = connect(parseAddress(target));
    const cut = () => [client, node].forEach((socket) => socket.destroy());
    for (const socket of [client, node]) sockets.push(socket.on("error", cut).on("close", cut));
    if (onRequest !== undefined) client.on("data", decoding(onRequest));
    if (delayMs > 0) {
      const timer = setTimeout(() => node.resume(), delayMs);
      node.pause().on("close", () => clearTimeout(timer));
    }
    client.pipe(node).on("data", (chunk: Buffer) => {
      // A member that is not alive is not dialled. The word keeps the frame's length.
      if (isHiding && chunk.includes('"alive"')) chunk.write('"left" ', chunk.indexOf('"alive"'));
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
    cut: () => sockets.forEach((socket) => socket.destroy()),
    redirect: (to) => target = to,
    admitAfter: (ms) => delayMs = ms,
    hideMembers: () => isHiding = true,
    accepted: () => accepted,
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
