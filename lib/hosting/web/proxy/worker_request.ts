/** Turns a client's request into the one that its worker, or another member, gets. */
import type { ClientConnection } from "./client_connection.ts";
import {
  addForwardedPrefix,
  forwardedHeaders,
  type RequestHead,
  requestHeaders,
  upgradeHeaders,
} from "./headers.ts";
import type { ProxyRequest } from "./message_types.ts";
import type { ProxyRoute } from "./proxy_route.ts";
import { workerTarget } from "./request_path.ts";
import type { WorkerChoice } from "./worker_choice.ts";

/** The head of a request in the form of HTTP/1.1. */
export interface WorkerRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: string[];
}

/** The request for the route that has been chosen. */
export function workerRequest(
  request: ProxyRequest,
  head: RequestHead,
  client: ClientConnection,
  choice: WorkerChoice,
): WorkerRequest {
  const route = choice.route as ProxyRoute;
  // A member that forwards a request (`hop`) has already written the headers for the worker.
  const received = client.hop === undefined
    ? requestHeaders(request, head, client, client.isTrustedBy(route))
    : forwardedHeaders(request);
  const headers = choice.admission?.requestHeaders(received, route) ?? received;
  if (request.tunnel !== undefined) headers.push(...upgradeHeaders(request, head));
  let { path } = head;
  // Only the worker's member rewrites the path: a route with `forwarding` leads to another member.
  if (route.prefix !== "" && route.forwarding === undefined) {
    path = workerTarget(path, route.prefix, route.options.stripPath === true);
    if (route.options.stripPath) addForwardedPrefix(headers, route.prefix);
  }
  return { method: request.method, path, headers };
}
