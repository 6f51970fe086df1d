import { connect } from "node:net";
import { type Clock, messageOf, setAwakeTimer } from "../../../base/core/mod.ts";
import { workerSession } from "../../web/http2/mod.ts";
import type { HttpOptions } from "../../web/mod.ts";
import { CHECK_TIMEOUT_MS } from "../limits.ts";

/** As `checkWorker`, for the `health` path of a worker that speaks HTTP/2. */
export function checkHttp2Worker(
  clock: Clock,
  port: number,
  { health, hosts, tls }: HttpOptions,
): Promise<string | undefined> {
  return new Promise((resolve) => {
    const end = (failure?: string) => {
      timer.cancel();
      socket.destroy();
      resolve(failure && `GET ${health} over HTTP/2 ${failure}`);
    };
    const failed = (error: Error) => end(`failed: ${messageOf(error)}`);
    const socket = connect(port, "127.0.0.1", () => {
      const stream = workerSession(socket).request({
        ":path": health,
        ":authority": hosts?.find((each) => !each.startsWith("*")) ?? `127.0.0.1:${port}`,
        "user-agent": "muster-health-check",
        ...tls && { "x-forwarded-proto": "https" },
      });
      stream.on("error", failed).on("response", ({ ":status": status = 0 }) => {
        stream.on("end", () => end(status < 300 ? undefined : `answered ${status}`)).resume();
      });
    }).on("error", failed);
    const timer = setAwakeTimer(
      clock,
      CHECK_TIMEOUT_MS,
      () => end(`got no answer within ${CHECK_TIMEOUT_MS} ms`),
    );
  });
}
