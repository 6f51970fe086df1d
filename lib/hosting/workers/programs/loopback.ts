import { type ClientRequest, request } from "node:http";
import { connect } from "node:net";
import {
  type Address,
  type Clock,
  formatAddress,
  isLoopback,
  isWildcard,
  messageOf,
  setAwakeTimer,
} from "../../../base/core/mod.ts";
import type { HttpOptions } from "../../web/mod.ts";
import { CHECK_TIMEOUT_MS } from "../limits.ts";

const HOST = "127.0.0.1";
/** Only a listener on all interfaces covers it, and our firewall rule treats it as foreign. */
const OTHER_HOST = "127.0.0.2";
const REDIRECT_ADVICE = ", a redirect, even with X-Forwarded-Proto: https; " +
  "make the program trust that header, or answer this path without a redirect";

/**
 * Whether another machine could connect to a worker's port. It tries `OTHER_HOST`, and the address
 * that the node is bound to.
 */
export async function isExposed(clock: Clock, port: number, nodeHost: string): Promise<boolean> {
  const hosts = [
    ...Deno.build.os === "linux" ? [OTHER_HOST] : [],
    ...isLoopback(nodeHost) || isWildcard(nodeHost) ? [] : [nodeHost],
  ];
  const answers = await Promise.all(hosts.map((host) => accepts(clock, { host, port })));
  return answers.includes(true);
}

function accepts(clock: Clock, address: Address): Promise<boolean> {
  const { state } = Deno.permissions.querySync({ name: "net", host: formatAddress(address) });
  if (state !== "granted") return Promise.resolve(false);
  return new Promise((resolve) => {
    const end = (isAccepted: boolean) => {
      timer.cancel();
      socket.destroy();
      resolve(isAccepted);
    };
    const socket = connect(address.port, address.host, () => end(true));
    socket.on("error", () => end(false));
    const timer = setAwakeTimer(clock, CHECK_TIMEOUT_MS, () => end(false));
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
    const timer = setAwakeTimer(
      clock,
      CHECK_TIMEOUT_MS,
      () => end(`${what} got no answer within ${CHECK_TIMEOUT_MS} ms`),
    );
  });
}
