import { posix } from "node:path";
import type { VolumeOptions } from "./fields.ts";

/** Rejects a path that leaves the release or overlaps another, and contradictory options. */
export function checkVolumes(volumes: Readonly<Record<string, VolumeOptions>>): void {
  const earlier = new Map<string, string>();
  for (const [name, { path: given, perMember, source }] of Object.entries(volumes)) {
    const wrong = (why: string) =>
      new TypeError(`volumes.${name}.path is ${JSON.stringify(given)}: ${why}`);
    const path = `${posix.join(given, ".")}/`;
    if (path.startsWith("/")) {
      throw wrong('it is a path in the release; a directory of the machine goes in "source"');
    }
    if (/^\.\.?\/|^~\/|[\\\p{Cc}]/u.test(path)) {
      throw wrong('expected a directory inside the release, like "storage"');
    }
    for (const [other, taken] of earlier) {
      const overlaps = path.startsWith(taken) || taken.startsWith(path);
      if (overlaps) throw wrong(`it overlaps the volume ${other}`);
    }
    earlier.set(name, path);
    if (source === undefined) continue;
    if (perMember) throw new TypeError(`volumes.${name}: use "perMember" or "source", not both`);
    if (/^\P{Cc}{2,1024}$/u.test(source)) continue;
    throw new TypeError(`volumes.${name}.source: expected a directory, like "/mnt/shared"`);
  }
}
