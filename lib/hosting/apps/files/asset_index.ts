import { isWithin } from "../../../base/core/mod.ts";
import type { AssetEntry } from "../../web/mod.ts";
import { ASSET_FILES, PAGE_ENTRIES } from "./limits.ts";
import type { ObjectStore } from "./object_store.ts";
import type { StoredRelease } from "./release_store.ts";

/**
 * The file in which the proxy looks up assets, with a line of JSON for each. Only regular files
 * are listed, so no link can lead elsewhere. The newest release that has a path gives its contents.
 */
export async function* assetIndex(
  store: ObjectStore,
  releases: readonly StoredRelease[],
  directories: readonly string[],
  limit: number = ASSET_FILES,
): AsyncGenerator<Uint8Array> {
  const assets = new Map<string, AssetEntry>();
  for (const { release, files } of releases.toSorted((a, b) => b.release - a.release)) {
    for await (const [path, kind, , size = 0, hash = ""] of store.entries(files.id)) {
      if (kind !== "file" || !directories.some((top) => top === "." || isWithin(path, top))) {
        continue;
      }
      if (!assets.has(path) && assets.size < limit) assets.set(path, [path, hash, size, []]);
      assets.get(path)?.[3].push(release);
    }
  }
  const all = [...assets.values()];
  for (let at = 0; at < all.length; at += 8 * PAGE_ENTRIES) {
    const lines = all.slice(at, at + 8 * PAGE_ENTRIES).map((each) => `${JSON.stringify(each)}\n`);
    yield new TextEncoder().encode(lines.join(""));
  }
}
