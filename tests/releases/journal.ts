/** An application with a volume and its standby, for the tests of upgrades. */
import { assert } from "@std/assert";
import type { VolumeView } from "../../lib/hosting/apps/protocol/mod.ts";
import { untilPasses } from "../support/polling.ts";
import type { VersionedCluster } from "../support/versioned_cluster.ts";

/** Its service appends a word to a file, and answers with all the words. */
export const JOURNAL = {
  standby: { pauseMs: 10_000 },
  volumes: { files: { path: "files" } },
  programs: {
    append: {
      command: `while read -r word; do
        echo "$word" >> files/words; echo "\\"$(xargs < files/words)\\""; done`,
      protocol: "plain",
      minHealthyMs: 0,
    },
  },
};

/** Appends a word, and returns all the words. */
export async function append(site: VersionedCluster, word: string): Promise<string> {
  return JSON.parse(await site.ok(`call append "${word}" --timeout 30s`));
}

/** The first volume of an application. */
export async function volumeOf(site: VersionedCluster, app: string): Promise<VolumeView> {
  return JSON.parse(await site.ok(`volume list ${app} --json`)).volumes[0];
}

/** Waits until an application's standby has all that was written so far, and returns its member. */
export function untilStandbyIsCurrent(site: VersionedCluster, app: string): Promise<string> {
  const writtenAt = performance.now();
  return untilPasses(async () => {
    const elapsedMs = performance.now() - writtenAt;
    const { standby } = await volumeOf(site, app);
    const isCurrent = standby?.state === "ready" && (standby.ageMs ?? Infinity) < elapsedMs;
    assert(isCurrent, JSON.stringify(standby));
    return standby.member!.name;
  });
}
