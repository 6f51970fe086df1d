import { type ClientRequest, request } from "node:http";
import { type AddressInfo, connect, createServer } from "node:net";
import { type Clock, messageOf } from "../../core/mod.ts";
import type { HttpOptions } from "../../web/mod.ts";
import { CHECK_TIMEOUT_MS } from "../limits.ts";

const HOST = "127.0.0.1";
const REDIRECT_ADVICE = ", a redirect, even with X-Forwarded-Proto: https; " +
  "make the program trust that header, or answer this path without a redirect";

/** A loopback port that was free a moment ago. */
export function freePort(): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer().on("error", reject).listen(0, HOST, () => {
      const { port } = server.address() as AddressInfo;
      server.close(() => resolve(port));
    });
  });
}

/** Checks a web worker once, on a new connection. Resolves with the reason if it fails. */
export function checkWorker(
  clock: Clock,
  port: number,
  { health, hosts, tls }: HttpOptions,
): Promise<string | undefined> {
  return new Promise((resolve) => {
    const what = health === undefined ? "a connection to its port" : `GET ${health}`;
    const end = (failure?: string) => {
      timer.cancel();
      attempt.destroy();
      resolve(failure);
    };
    const failed = (error: Error & { code?: string }) =>
      end(
        error.code === "ECONNREFUSED"
          ? `nothing listens on ${HOST}:${port}, the port that it was given in $PORT`
          : `${what} failed: ${messageOf(error)}`,
      );
    // Frameworks such as Django and Rails refuse host names that they do not serve.
    const host = hosts?.find((each) => !each.startsWith("*")) ?? `${HOST}:${port}`;
    const get = (isSecure: boolean): ClientRequest => {
      const headers = {
        ...{ host, "user-agent": "muster-health-check", connection: "close" },
        ...isSecure && { "x-forwarded-proto": "https" },
      };
      return request({ host: HOST, port, path: health, headers, agent: false }, (response) => {
        const { statusCode = 0, headers: { location = "" } } = response;
        const wantsHttps = statusCode >= 300 && statusCode < 400 && /^https:/i.test(location);
        // Read the body: a server whose write fails would log an error for every check.
        response.on("error", failed).on("end", () => {
          if (statusCode >= 200 && statusCode < 300) end();
          // Without `tls`, its clients may still use HTTPS, through a load balancer.
          else if (wantsHttps && !isSecure) attempt = get(true);
          else end(`${what} answered ${statusCode}${wantsHttps ? REDIRECT_ADVICE : ""}`);
        }).resume();
      }).on("error", failed).end();
    };
    let attempt = health === undefined
      ? connect(port, HOST, () => end()).on("error", failed)
      : get(tls !== undefined);
    const timer = clock.setTimer(
      CHECK_TIMEOUT_MS,
      () => end(`${what} got no answer within ${CHECK_TIMEOUT_MS} ms`),
    );
  });
}
