import { type Address, formatAddress, type LookupResult, type Ports } from "../core/mod.ts";
import { ADDRESSES_PER_NAME, LOOKUP_MS } from "./limits.ts";

/** An address after name resolution. */
export interface ResolvedAddress extends Address {
  /** Why `host` is still a name. Dialling such an address fails at once. */
  readonly unresolved?: "unknown" | "failed";
}

/** Whether `resolveAll` has anything to look up. */
export function hasNames(
  { network }: Pick<Ports, "network">,
  addresses: readonly Address[],
): boolean {
  return network.lookup !== undefined && addresses.some(isName);
}

/**
 * Replaces each host name with all of its addresses, without duplicates. One name often stands for
 * every member, as with a Kubernetes headless service, and a plain connect would stop at the first
 * address that accepts, which may be the caller's own.
 */
export async function resolveAll(
  ports: Pick<Ports, "network" | "clock">,
  addresses: readonly Address[],
): Promise<ResolvedAddress[]> {
  const found = await Promise.all(addresses.map((address) => resolveOne(ports, address)));
  return [...new Map(found.flat().map((each) => [formatAddress(each), each])).values()];
}

async function resolveOne(
  { network, clock }: Pick<Ports, "network" | "clock">,
  address: Address,
): Promise<ResolvedAddress[]> {
  if (!hasNames({ network }, [address])) return [address];
  const result = await new Promise<LookupResult>((resolve) => {
    const timer = clock.setTimer(LOOKUP_MS, () => resolve("failed"));
    network.lookup?.(address, (found) => {
      timer.cancel();
      resolve(found);
    });
  });
  if (typeof result === "string") return [{ ...address, unresolved: result }];
  return result.slice(0, ADDRESSES_PER_NAME).map((host) => ({ host, port: address.port }));
}

/** Whether a host is a name that may stand for several machines. */
export function isName({ host }: Address): boolean {
  return host !== "localhost" && !host.includes(":") && !/^[\d.]+$/.test(host);
}
