/** Fails unless the sockets of failed handshakes are garbage collected. Needs `--expose-gc`. */
import type { Socket } from "node:net";
import { eventually } from "../../../support/eventually.ts";
import { acceptTls, dialTls, tcpPair } from "./sockets.ts";

const CLIENTS: Record<string, (socket: Socket) => void> = {
  "an incomplete ClientHello": (socket) => socket.end(Uint8Array.of(22, 3, 1)),
  "an invalid ClientHello": (socket) => socket.write(Uint8Array.of(22, 3, 1, 0, 4, 1, 0, 0, 0)),
  "an unknown name": (socket) => dialTls(socket, { servername: "other.test" }),
};

async function closedSocket(begin: (socket: Socket) => void): Promise<WeakRef<Socket>> {
  using pair = await tcpPair();
  begin(pair.client);
  const secure = await acceptTls(pair.server);
  await new Promise((resolve) => secure.once("close", resolve));
  return new WeakRef(secure);
}

for (const [name, begin] of Object.entries(CLIENTS)) {
  const socket = await closedSocket(begin);
  await eventually(`the socket is freed after ${name}`, () => {
    Reflect.get(globalThis, "gc")();
    return socket.deref() === undefined;
  });
}
