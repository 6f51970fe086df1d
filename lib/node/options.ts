import {
  type Address,
  type Certified,
  checkNodeName,
  checkTags,
  ClusterError,
  composedName,
  DEFAULT_PORT,
  DRAIN_MS,
  isInteger,
  isLoopback,
  isWildcard,
  type Millis,
  type Ports,
} from "../base/core/mod.ts";
import { checkDrainTimeout } from "../cluster/admin/mod.ts";
import { EXPECTED_NODES } from "../cluster/bootstrap/mod.ts";
import { checkListens, hostToBind, onceFree } from "../base/transport/mod.ts";
import { OBSERVER_TAG, type ProfileName, PROFILES } from "../cluster/membership/swim/mod.ts";

/** The default of `join`. As an option it keeps that default with a durable store too. */
export const DEFAULT_JOIN: readonly Address[] = [{ host: "127.0.0.1", port: DEFAULT_PORT }];

/** How a node is started. */
export interface NodeOptions {
  /** The port to listen on; 0: any free one. Default 8001. */
  port?: number;
  /**
   * The address to bind; one beyond loopback needs `insecure`. Default 127.0.0.1, or all addresses
   * for a node that may listen beyond loopback and joins other machines.
   */
  host?: string;
  /** The address that others dial; inferred when not given. */
  advertise?: Address;
  /**
   * Members to join through, dialled concurrently. If none admits the node, it rejoins former peers
   * that dial it meanwhile (unless it left them gracefully and `join` lists other nodes). Empty: it
   * dials no one. Default 127.0.0.1:8001; with a durable store, only the members that it remembers.
   */
  join?: readonly Address[];
  /** Creates a new cluster if no address in `join` answers. Default false. */
  makeMasterOnError?: boolean;
  /** The number of nodes that create a cluster together. Each must list the others in `join`. */
  expect?: number;
  /**
   * Makes this node the only voter of its stored cluster, to recover from the permanent loss of a
   * majority. Writes that only the lost voters had are lost. Default false.
   */
  forceNewCluster?: boolean;
  /** A readable name, unique in the cluster. Default: the address. */
  name?: string;
  /** Metadata that other members see. Keys that begin with `muster.` are reserved. */
  tags?: Record<string, string>;
  /**
   * Whether it may become a voter. If not, it is an observer: it calls, serves, locks and watches,
   * but never counts towards a majority or creates a cluster. Default true.
   */
  voter?: boolean;
  /** The timing profile. Default `lan`. */
  profile?: ProfileName;
  /** Allows an open cluster beyond loopback, or with other users of this machine. Default false. */
  insecure?: boolean;
  /**
   * Milliseconds that leaving may take in all. By default, calls and jobs in flight get 10,000, and
   * supervised programs then get their stop timeouts, up to about 30,000 in all.
   */
  drainTimeoutMs?: Millis;
  /** The identity in its certificate. Only in a secured cluster. */
  certified?: Certified;
}

/** Options with the defaults filled in. */
export type CompleteOptions =
  & Required<
    Omit<NodeOptions, "advertise" | "certified" | "expect" | "name">
  >
  & {
    certified: Certified | undefined;
    expect: number | undefined;
    advertise: Address | undefined;
    name: string | undefined;
  };

/**
 * Fills in the defaults and validates the options.
 *
 * @param earlier the host that the node advertised in its previous run.
 * @throws {TypeError} if an option is invalid.
 * @throws {ClusterError} `NOT_PERMITTED` if the host is not loopback and `insecure` is not set.
 */
export function completeOptions(options: NodeOptions, earlier?: string): CompleteOptions {
  const complete: CompleteOptions = {
    port: options.port ?? DEFAULT_PORT,
    host: options.host ?? hostToBind(options, earlier),
    advertise: options.advertise,
    join: options.join ?? DEFAULT_JOIN,
    makeMasterOnError: options.makeMasterOnError ?? false,
    expect: options.expect,
    forceNewCluster: options.forceNewCluster ?? false,
    name: options.name === undefined ? undefined : composedName(options.name),
    tags: options.tags ?? {},
    voter: options.voter ?? options.certified?.kind !== "node",
    profile: options.profile ?? "lan",
    insecure: options.insecure ?? false,
    drainTimeoutMs: options.drainTimeoutMs ?? DRAIN_MS,
    certified: options.certified,
  };
  const { port, host, name, tags, profile, advertise, expect } = complete;
  if (!Number.isInteger(port) || port < 0 || port > 65_535) {
    throw new TypeError(`Invalid port ${port}: expected a number from 0 to 65535`);
  }
  if (name !== undefined) checkNodeName(name);
  checkTags(tags);
  checkDrainTimeout(complete.drainTimeoutMs);
  if (expect !== undefined && !isInteger(expect, 1, EXPECTED_NODES)) {
    throw new TypeError(`Cannot expect ${expect} nodes: the number must be 1 to ${EXPECTED_NODES}`);
  }
  if (expect !== undefined && complete.makeMasterOnError) {
    throw new TypeError(
      "--expect and --makeMasterOnError cannot be combined",
    );
  }
  if (!complete.voter) {
    if (complete.makeMasterOnError || expect !== undefined || complete.forceNewCluster) {
      throw new TypeError(
        "An observer (--observer) never votes, so it cannot create a cluster: join an existing " +
          "one",
      );
    }
    complete.tags = { ...tags, [OBSERVER_TAG]: "true" };
  }
  if (!Object.hasOwn(PROFILES, profile)) {
    throw new TypeError(
      `Invalid profile "${profile}": expected one of ${Object.keys(PROFILES).join(", ")}`,
    );
  }
  if (advertise !== undefined && (isWildcard(advertise.host) || advertise.port === 0)) {
    throw new TypeError("Invalid advertised address: others cannot dial a wildcard or port 0");
  }
  if (!isLoopback(host) && !complete.insecure && complete.certified === undefined) {
    throw new ClusterError(
      "NOT_PERMITTED",
      `Refusing to listen on ${host}: beyond loopback anybody who reaches the port could join ` +
        "and call; use --secure to create a secured cluster, --token to join one, or --insecure " +
        "to allow open access",
      { details: { missing: "insecure" } },
    );
  }
  return complete;
}

/** Rejects as a node's start would, unless it can listen at that address. */
export async function checkPortFree({ clock, network }: Ports, address: Address): Promise<void> {
  await onceFree(clock, () => checkListens(network, address));
}
