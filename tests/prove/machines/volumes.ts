/** Where a cluster's volumes and their standbys are. */
import { assert } from "@std/assert";
import type { VolumeView } from "../../../lib/hosting/apps/protocol/mod.ts";
import type { Laptop } from "./laptop.ts";
import type { Machine } from "./machine.ts";
import { until } from "./shell.ts";

/**
 * Waits until each standby is ready and has all writes so far, and returns the volumes.
 *
 * @param apps the applications to wait for. Default: all that have a volume.
 */
export function awaitRounds(laptop: Laptop, apps?: readonly string[]): Promise<VolumeView[]> {
  const startedAt = performance.now();
  return until(async () => {
    const elapsedMs = performance.now() - startedAt;
    const volumes = (await listVolumes(laptop)).filter(({ app }) => apps?.includes(app) ?? true);
    for (const { app, standby } of volumes) {
      const isCurrent = standby?.state === "ready" && (standby.ageMs ?? Infinity) < elapsedMs;
      assert(isCurrent, `The standby of ${app} is ${JSON.stringify(standby)}`);
    }
    return volumes;
  });
}

export async function listVolumes(laptop: Laptop): Promise<VolumeView[]> {
  return JSON.parse(await laptop.run("muster volume list --json")).volumes;
}

/** The server with the current copy of an application's volumes. */
export function holderOf(
  servers: readonly Machine[],
  volumes: readonly VolumeView[],
  app: string,
): Machine {
  const copies = volumes.find((volume) => volume.app === app)?.copies;
  const current = copies?.find(({ state }) => state === "current");
  const holder = servers.find(({ name }) => name === current?.member.name);
  assert(holder, `${app} has no holder: ${JSON.stringify(copies)}`);
  return holder;
}
