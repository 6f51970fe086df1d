import { connect, type Socket } from "node:net";
import { type Clock, messageOf, setAwakeTimer } from "../../../base/core/mod.ts";
import { ERROR_CODES, type Http2Event } from "../../web/http2/mod.ts";
import type { HttpOptions } from "../../web/mod.ts";
import { Http2Transport } from "../../web/transport/mod.ts";
import { CHECK_TIMEOUT_MS } from "../limits.ts";

/** Requests a worker's `health` path once over HTTP/2. Resolves with the reason if that fails. */
export function checkHttp2Worker(
  clock: Clock,
  port: number,
  { health = "/", hosts, tls }: HttpOptions,
): Promise<string | undefined> {
  return new Promise((resolve) => {
    const end = (failure?: string) => {
      timer.cancel();
      socket.destroy();
      resolve(failure && `GET ${health} over HTTP/2 ${failure}`);
    };
    const socket = connect(port, "127.0.0.1", () => {
      const authority = hosts?.find((each) => !each.startsWith("*")) ?? `127.0.0.1:${port}`;
      const fields = [":method", "GET", ":scheme", "http", ":authority", authority];
      fields.push(":path", health, "user-agent", "muster-health-check");
      if (tls) fields.push("x-forwarded-proto", "https");
      sendRequest(socket, fields, end);
    });
    socket.on("error", (error) => end(`failed: ${messageOf(error)}`));
    socket.on("close", () => end("failed: it closed the connection"));
    const timer = setAwakeTimer(
      clock,
      CHECK_TIMEOUT_MS,
      () => end(`got no answer within ${CHECK_TIMEOUT_MS} ms`),
    );
  });
}

/** Sends one request, and reads its whole response. The first call of `end` is the result. */
function sendRequest(socket: Socket, fields: string[], end: (failure?: string) => void): void {
  let status = 0;
  const handle = (event: Http2Event): void => {
    if (event.type === "head") status = Number(event.fields[1]);
    else if (event.type === "data") transport.machine.consumed(event.stream, event.bytes.length);
    else if (event.type === "malformed") end(`failed: ${event.reason}`);
    else if (event.type === "oversized") end("failed: its headers are too large");
    else if (event.type === "closed") end(failureOf(status, event.resetCode));
  };
  const transport = new Http2Transport(socket, "client", {
    onEvents: (events) => events.forEach(handle),
    onFinished: () => socket.destroy(),
  });
  transport.machine.request(fields, true);
}

/** After RST_STREAM with NO_ERROR, the status decides, even if the body is incomplete. */
function failureOf(status: number, resetCode: number = ERROR_CODES.noError): string | undefined {
  if (status < 200 || resetCode !== ERROR_CODES.noError) {
    return `failed: its stream was reset with code ${resetCode}`;
  }
  return status < 300 ? undefined : `answered ${status}`;
}
