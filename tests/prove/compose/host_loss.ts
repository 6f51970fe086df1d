import { assertEquals } from "@std/assert";
import type { Fleet } from "../images/fleet.ts";
import type { Machine } from "../machines/machine.ts";
import { awaitRounds, holderOf } from "../machines/volumes.ts";
import { CLIENT_HOST } from "../support/network_lab.ts";
import {
  copyStack,
  installStack,
  redeploy,
  setUpServers,
  withoutRestarts,
  workersOn,
} from "./projects.ts";
import type { NoteStack } from "./stacks.ts";
import { Visitor } from "./visitor.ts";

type Fault = "goes silent" | "loses power";

/** How a proof varies the loss of hosts. */
export interface HostLossOptions {
  /** What happens to each of the three hosts. */
  readonly faults?: readonly [Fault, Fault, Fault];
  /** Gets the first servers once they are set up, and later the restored ones. */
  readonly inspect?: (servers: readonly Machine[]) => Promise<unknown>;
}

/**
 * Proves that stacks with standbys survive the loss of each host in turn, and that a backup brings
 * them back on new hosts. The registry is unreachable in both. A host is lost only once the
 * standbys have every note, so no note may be missing.
 */
export async function proveHostLoss(
  fleet: Fleet,
  stacks: readonly NoteStack[],
  { faults = ["goes silent", "loses power", "loses power"], inspect }: HostLossOptions = {},
): Promise<void> {
  const { lab } = fleet;
  const visitors = stacks.map(({ site }) => new Visitor(site));
  const servers = await setUpServers(fleet);
  await inspect?.(servers);
  for (const stack of stacks) await installStack(fleet, stack);
  await checkSites(servers);
  lab.passed(`each server accepts notes for ${stacks.map(({ name }) => name).join(" and ")}`);

  const reconnectRegistry = lab.network.block(CLIENT_HOST, 443);
  let restored: Machine[];
  try {
    await loseEachHost();
    restored = await fleet.recoverAs(...servers.map(({ name }) => name));
    await inspect?.(restored);
    await checkSites(restored);
    await awaitRounds(fleet.laptop);
    lab.passed("three new hosts have every note and ready standbys, from a backup alone");
  } finally {
    reconnectRegistry();
  }

  // A deploy looks up the tags of services without volumes, so it needs the registry.
  await withoutRestarts(restored, "all", async () => {
    for (const stack of stacks) {
      await copyStack(fleet.laptop, stack);
      assertEquals(await redeploy(fleet.laptop, stack), []);
    }
  });
  await checkSites(restored);
  lab.passed("deploying the same files from a new laptop then repeats only one-time services");

  /** Takes holders first, so that as many losses as possible need a failover. */
  async function loseEachHost(): Promise<void> {
    let remaining: Machine[] = servers;
    for (const fault of faults) {
      const volumes = await awaitRounds(fleet.laptop);
      const heldBy = (server: Machine): string[] =>
        volumes.map(({ app }) => app).filter((app) => holderOf(servers, volumes, app) === server);
      const lost = remaining.find((each) => heldBy(each).length > 0) ?? remaining[0] as Machine;
      const seconds = await lose(lost, fault);
      const held = heldBy(lost).join(", ") || "no volume";
      lab.passed(
        `${lost.name} ${fault} with ${held}, and returns: writes resumed after ${seconds} s`,
      );
      remaining = remaining.filter((each) => each !== lost);
    }
  }

  /** Loses a host and brings it back. Returns the seconds until both others had accepted notes. */
  async function lose(lost: Machine, fault: Fault): Promise<number> {
    // Cut the network first, or the kernel would send TCP resets, unlike in a real power failure.
    const heal = lab.network.cut(lost.address);
    const lostAt = performance.now();
    if (fault === "loses power") await lost.powerOff();
    await checkSites(servers.filter((each) => each !== lost));
    const seconds = Math.round((performance.now() - lostAt) / 1_000);
    if (fault === "goes silent") assertEquals(await workersOn([lost], "databases"), []);

    heal();
    if (fault === "loses power") await lost.boot();
    await checkSites([lost]);
    await fleet.laptop.run("muster health --wait --may-fail 1 --timeout 2m");
    return seconds;
  }

  async function checkSites(entries: readonly Machine[]): Promise<void> {
    await Promise.all(visitors.map((visitor) => visitor.check(entries)));
  }
}
