import { assertEquals } from "@std/assert";
import { proveHostLoss } from "../compose/host_loss.ts";
import type { Fleet } from "../images/fleet.ts";
import { rangeOf } from "../machines/user_pool.ts";
import { CLOUD } from "./stacks.ts";

/**
 * Proves that volumes keep their owners through a power cut of each host, and through a restore on
 * new hosts. No two of the six hosts have the same range of IDs.
 */
export async function proveOtherRanges(fleet: Fleet): Promise<void> {
  const ranges: string[] = [];
  await proveHostLoss(fleet, [CLOUD], {
    faults: ["loses power", "loses power", "loses power"],
    inspect: async (servers) => ranges.push(...await Promise.all(servers.map(rangeOf))),
  });
  assertEquals(new Set(ranges).size, 6, ranges.join());
  fleet.lab.passed(`the hosts had the ranges ${ranges.join(", ")}`);
}
