import { assert } from "@std/assert";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { ClientConnection } from "../../../lib/hosting/web/proxy/client_connection.ts";
import { PROXY_LIMITS } from "../../../lib/hosting/web/proxy/proxy_limits.ts";
import { Channel } from "../../../lib/hosting/web/transport/mod.ts";

Deno.test("the last write of an HTTP/2 connection gets the send timeout, and then it lingers", () => {
  const { sendMs, lingerMs } = PROXY_LIMITS;
  for (const isRead of [false, true]) {
    let finishWrite = () => {};
    const socket = new Duplex({
      read(): void {},
      write: (_bytes, _encoding, done) => finishWrite = done,
    }) as Socket;
    const channel = new Channel(socket, { onInput: () => 0, onEnd() {}, onFlushed() {} });
    const client = new ClientConnection(socket);
    client.http2 = { channel, serverName: "", sweep() {}, close() {} };
    channel.write("the end of a response");
    channel.flush();
    client.close();
    const startedAt = channel.writingSince!;
    const isOpenAfter = (ms: number) => {
      client.sweep(startedAt + ms, PROXY_LIMITS, false);
      return !socket.destroyed;
    };
    assert(isOpenAfter(sendMs - 1));
    if (isRead) {
      finishWrite();
      assert(isOpenAfter(sendMs + 1));
    }
    assert(!isOpenAfter(sendMs + (isRead ? lingerMs : 1)));
  }
});
