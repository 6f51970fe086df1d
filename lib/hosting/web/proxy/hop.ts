/**
 * The protocol of forwarded requests: HTTP/1.1 on a stream between two proxies.
 *
 * - The first proxy writes the headers for the worker. The second passes them on, and so finds the
 *   client's address at the end of `X-Forwarded-For`.
 * - The second proxy neither forwards nor waits. Without a worker it refuses, and the first tries
 *   another member or waits.
 * - A body follows only a 102, which says that a worker is connected. A refused request can
 *   therefore be repeated without a copy of its body.
 */
import type { Socket } from "node:net";
import { FIRST_WORKER_MS } from "../limits.ts";
import type { Peer } from "../peers/mod.ts";
import { ClientConnection } from "./client_connection.ts";
import type { InstanceDetails } from "./forwarding.ts";
import type { ResponseHead } from "./message_types.ts";
import type { ProxyLimits } from "./proxy_limits.ts";
import type { ProxyRoute } from "./proxy_route.ts";

/** Marks a refusal. It is a hop-by-hop header, so no worker's response can have it. */
export const REFUSAL_HEADER = "proxy-connection";

/**
 * Likewise marks a 503 for a stream that the worker refused after the 102. Only the client can
 * repeat that request, so it must not look like a `Refusal`.
 */
export const REFUSED_STREAM_HEADER = "te";

/** `refused`: no worker got the request. `lost`: it may be repeated, and its workers failed. */
export type Refusal = "refused" | "lost";

/** What this member announces to the forwarders. `routes` are oldest first. */
export function localInstances(
  routes: readonly ProxyRoute[],
  isStopping: boolean,
): Map<string, InstanceDetails> {
  const instances = new Map<string, InstanceDetails>();
  for (const { takesForwarded, program, startingUntil } of routes) {
    if (!takesForwarded || performance.now() >= startingUntil) continue;
    instances.set(program, { holdMs: FIRST_WORKER_MS, isStarting: true });
  }
  const rankOf = (route: ProxyRoute) => Number(route.hasWorkers) + Math.sign(route.active.length);
  const offered = routes.filter((route) => route.takesForwarded && route.isUp);
  for (const route of offered.sort((a, b) => rankOf(a) - rankOf(b))) {
    const { program, release = 0, listener, hasWorkers, holdMs } = route;
    instances.set(program, {
      release,
      listener,
      ...!hasWorkers && { holdMs },
      ...isStopping && { isStopping },
    });
  }
  return instances;
}

/** The refusal that a peer's response is, if it is one. */
export function refusalOf({ headers }: ResponseHead): Refusal | undefined {
  return headers[REFUSAL_HEADER] as Refusal | undefined;
}

/** Another member's connection. It counts as a client of its program's port. */
export class HopConnection extends ClientConnection {
  override readonly hop: { readonly member: string; readonly owner: string | undefined };
  override readonly localAddress: string;

  constructor(socket: Socket, { name }: Peer, { owner, address }: ProxyRoute) {
    super(socket);
    this.hop = { member: name, owner };
    this.localAddress = address;
  }

  /** TLS has no reset, and the framing shows that a response is incomplete. */
  override cut(): void {
    this.destroy();
  }

  override isTrustedBy(): boolean {
    return true;
  }

  /** The sender must close an idle connection first, whatever the program's `idleTimeoutMs`. */
  override sweep(now: number, limits: ProxyLimits, isClosing: boolean): void {
    this.idleMs = undefined;
    super.sweep(now, limits, isClosing);
  }
}
