import type { Ports, Store } from "../core/mod.ts";
import type { FoundedSecurity, SecuredPorts, SecurityWish } from "../security/mod.ts";
import { isSecured, wasSecured } from "../bootstrap/mod.ts";
import { checkListens, onceFree } from "../transport/mod.ts";
import type { EventListener } from "../wire/mod.ts";
import type { Node } from "./node.ts";
import { completeOptions, type NodeOptions } from "./options.ts";
import { type FurtherParts, startNode } from "./running_node.ts";

/** The first tokens of a cluster that a node founds. */
export type FirstTokens = Pick<FoundedSecurity, "admin" | "voter">;

/** How a node of a secured cluster is started, beside what any node is. */
export interface SecuredStart extends Omit<SecurityWish, "join"> {
  /** The world of a secured node. */
  readonly secured: SecuredPorts;
  /** Receives the first tokens of a new cluster. The node awaits it, then forgets them. */
  readonly founded?: (tokens: FirstTokens) => unknown;
  /** Called before the node starts, if it creates a new cluster: `founded` will follow. */
  readonly founding?: () => void;
}

/**
 * Starts a node of a secured cluster: as {@linkcode startNode}, once it has its certificate.
 *
 * What security needs is loaded only here: plain nodes never have it.
 *
 * @throws {ClusterError} beside those of a plain node, why it is not let in.
 */
export async function startSecuredNode(
  start: SecuredStart,
  ports: Ports,
  options: NodeOptions,
  listener?: EventListener,
  signal?: AbortSignal,
  { more = [], tables = [], startEngine }: FurtherParts = {},
): Promise<Node> {
  const { prepareSecurity, Security, SECURITY_TABLE } = await import("../security/mod.ts");
  const { secured, founded, founding, ...wish } = start;
  const isNew = ports.store === undefined || !isSecured(ports.store);
  const prepare = async () => {
    // A token is used up before the node listens, and it is going to be secured.
    if (start.token !== undefined) {
      const plan = completeOptions({ ...options, insecure: true });
      await onceFree(ports.clock, () => checkListens(ports.network, plan));
    }
    return await prepareSecurity(secured, ports, { ...wish, join: options.join ?? [] });
  };
  const { identity, ports: world } = await prepare().catch((error) => {
    ports.store?.close();
    throw error;
  });
  if (isNew && identity.founding !== undefined) founding?.();
  const begin = { founded, isForced: options.forceNewCluster };
  return await startNode(world, { ...options, certified: identity }, listener, signal, {
    more: [(below, node) => new Security(node, identity, below, begin), ...more],
    tables: [SECURITY_TABLE, ...tables],
    startEngine,
  });
}

/**
 * Whether a node belongs to a secured cluster: because it was told to, or because its data folder
 * does.
 *
 * @param wantsSecurity whether it was told to found or to join one.
 * @throws {TypeError} when the folder contradicts that; the folder is closed then.
 */
export function isSecuredNode(
  store: Store | undefined,
  wantsSecurity: boolean,
  { insecure = false }: Pick<NodeOptions, "insecure">,
): boolean {
  if (store === undefined) return wantsSecurity;
  const refuse = (reason: string): never => {
    store.close();
    throw new TypeError(reason);
  };
  if (isSecured(store)) {
    return !insecure ||
      refuse("This directory belongs to a secured cluster: omit --insecure");
  }
  if (wantsSecurity || insecure || !wasSecured(store)) return wantsSecurity;
  return refuse(
    "This directory is from a backup of a secured cluster: use --secure --makeMasterOnError to " +
      "secure the new cluster, or --insecure to open it",
  );
}
