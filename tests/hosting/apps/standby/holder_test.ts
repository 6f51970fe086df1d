import { assertEquals } from "@std/assert";
import type { ProgramLease } from "../../../../lib/base/core/mod.ts";
import { HOLDER_LEASE_MS } from "../../../../lib/hosting/apps/standby/limits.ts";
import type { AppContext } from "../../../../lib/hosting/apps/standby/member/dependencies.ts";
import { Holder } from "../../../../lib/hosting/apps/standby/member/holder.ts";
import type { LocalCopies } from "../../../../lib/hosting/apps/standby/member/local_copies.ts";

Deno.test("no process starts on the rest of a lease that has run down", async () => {
  let now = 0;
  let isGranted = true;
  const leases: ProgramLease[] = [];
  const context = {
    app: "db",
    isolates: true,
    volumes: {},
    node: { id: "ada", ports: { clock: { now: () => now } } },
    processes: {
      openFence(_app: string, lease: ProgramLease) {
        leases.push(lease);
        return { isEmpty: true };
      },
    },
    assignment: () => ({}),
    releases: () => [],
    requestLease: () => Promise.resolve(isGranted),
  };
  // The last renewal comes 2 s after a process has last asked for the lease.
  const copies = { settle: () => Promise.resolve(void (now = 2_000)) };
  const holder = new Holder(context as unknown as AppContext, copies as unknown as LocalCopies);
  assertEquals(await holder.acquire(), undefined);
  now += HOLDER_LEASE_MS - 500;
  assertEquals([holder.isIdle, leases[0]?.leftMs], [true, 500]);
  assertEquals(await holder.acquire(), undefined);
  assertEquals(leases[0]?.leftMs, HOLDER_LEASE_MS);

  isGranted = false;
  now += HOLDER_LEASE_MS - 500;
  assertEquals(await holder.acquire(), "has a standby, so it waits for the master");
});
