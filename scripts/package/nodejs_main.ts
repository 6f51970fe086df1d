/**
 * Takes the place of `lib/mod.ts` on Node.js, where no node can run. It exports the same values and
 * imports no server code, so bundlers accept it.
 *
 * @module
 */
import { withSchemas } from "../../lib/messaging/client/mod.ts";
import {
  type ClusterClient,
  ClusterError,
  connect as connectClient,
  type ConnectOptions,
} from "../../lib/connect/mod.ts";

export * from "../../lib/connect/mod.ts";

export async function connect(options?: string | ConnectOptions): Promise<ClusterClient> {
  return withSchemas(await connectClient(options));
}

export function join(): Promise<never> {
  const message =
    "join() needs Deno: on Node.js, start a node with the muster command and connect() to it";
  return Promise.reject(new ClusterError("NOT_SUPPORTED", message));
}
