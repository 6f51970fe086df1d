import { setNewest } from "../../../base/core/mod.ts";
import { AFFINITY_ADDRESSES } from "../limits.ts";
import type { Upstream } from "./upstream.ts";

/** Some load balancers add the client's port, which differs for each of its connections. */
const WITH_PORT = /^\[(.*)\](?::\d+)?$|^([^:]*):\d+$/;

/**
 * Keeps each client address on one worker.
 *
 * Rendezvous hashing makes the first choice, so a restarted proxy mostly repeats it. The choice is
 * then remembered, because hashing alone would move clients to each worker that becomes ready.
 */
export class Affinity {
  /** Workers' ports by the hash of an address, least recently used first. */
  readonly #ports = new Map<number, number>();

  /** The address's worker. If that has failed this request, another stands in for it this once. */
  choose(
    address: string,
    among: readonly Upstream[],
    failed: readonly Upstream[],
  ): Upstream | undefined {
    const key = hashOf(address);
    const port = this.#ports.get(key);
    const own = among.find((each) => each.port === port) ?? highest(key, among);
    if (own === undefined) return undefined;
    setNewest(this.#ports, key, own.port, AFFINITY_ADDRESSES);
    if (!failed.includes(own)) return own;
    return highest(key, among.filter((each) => !failed.includes(each)));
  }
}

/** The last address in `X-Forwarded-For` that is not trusted. A client can forge earlier ones. */
export function forwardedClient(chain: string, trusts: (address: string) => boolean): string {
  let address = "";
  for (const hop of chain.split(",").reverse()) {
    address = hop.trim().replace(WITH_PORT, "$1$2");
    if (!trusts(address)) break;
  }
  return address;
}

/** The weight of a member for a client's address, in rendezvous hashing. */
export function weightOf(address: string, member: string): number {
  return mix(hashOf(address) ^ hashOf(member));
}

function highest(key: number, among: readonly Upstream[]): Upstream | undefined {
  const weights = among.map(({ port }) => mix(key ^ mix(port)));
  return among[weights.indexOf(Math.max(...weights))];
}

function hashOf(address: string): number {
  let hash = 0;
  for (let index = 0; index < address.length; index++) hash = mix(hash ^ address.charCodeAt(index));
  return hash;
}

/** The finalizer of MurmurHash3. */
function mix(value: number): number {
  value = Math.imul(value ^ value >>> 16, 0x85ebca6b);
  value = Math.imul(value ^ value >>> 13, 0xc2b2ae35);
  return value ^ value >>> 16;
}
