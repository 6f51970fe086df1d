import { assert } from "@std/assert";
import { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { workerSession } from "../../../lib/hosting/web/http2/session.ts";
import { HTTP2_UNREAD_BYTES } from "../../../lib/hosting/web/limits.ts";

Deno.test("an HTTP/2 worker that leaves too much unread loses its connection", async () => {
  const socket = new Duplex({ read() {}, write() {} });
  socket.write(Buffer.alloc(HTTP2_UNREAD_BYTES));
  await new Promise((closed) => workerSession(socket as Socket).on("close", closed));
  assert(socket.destroyed);
});
