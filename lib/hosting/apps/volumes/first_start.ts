/**
 * Notices that the first start on a volume did not succeed. A database's entrypoint skips its setup
 * if it finds any files, so the next start would pass every check on half of a database.
 */
import { createHash } from "node:crypto";
import type { Application } from "../config/mod.ts";
import { FINGERPRINT_ENTRIES } from "./limits.ts";
import type { VolumePlace } from "./messages.ts";
import type { VolumeDisk } from "./volume_disk.ts";

/** A volume is `new` until a first start changes its files, and `done` once a start succeeds. */
export type SetupState = "new" | "unfinished" | "done";

/** Precedes the recorded fingerprint while any change must be the work of a first start. */
const STARTED = "started ";

/** A volume is also `done` if its files came from elsewhere, or if version 0.6.0 created it. */
export async function setupStateOf(disk: VolumeDisk, place: VolumePlace): Promise<SetupState> {
  const before = await disk.readSetup(place);
  if (before === undefined) return "done";
  const isEmpty = await disk.isEmpty(place).catch(() => false);
  if (isEmpty || before.endsWith(await fingerprintOf(disk, place))) return "new";
  return before.startsWith(STARTED) ? "unfinished" : "done";
}

/** Records what a new volume holds, so that no start is blamed for the files that others add. */
export async function awaitSetup(disk: VolumeDisk, place: VolumePlace): Promise<void> {
  if (await disk.readSetup(place) === undefined) return;
  await disk.writeSetup(place, await fingerprintOf(disk, place));
}

/** Records durably what a new volume holds, so that even a power failure leaves it `unfinished`. */
export async function beginSetup(disk: VolumeDisk, place: VolumePlace): Promise<void> {
  await disk.writeSetup(place, STARTED + await fingerprintOf(disk, place));
}

/**
 * Whether an application must not start on an unfinished volume, because it looks like a database
 * image. Others get a warning: their start scripts are the user's, and many repeat their setup.
 */
export function needsWholeSetup({ image, programs }: Application): boolean {
  return image !== undefined && Object.values(programs).some(({ tcp }) => tcp !== undefined);
}

/** The message that refuses an unfinished volume. */
export function unfinishedRefusal({ app, name }: VolumePlace, member: string): string {
  return `The first start on the volume ${name} did not succeed. To use its files, run muster ` +
    `volume adopt ${app}/${name} ${member}; if you need none of them, muster volume delete ` +
    `${app}/${name}`;
}

/** The message for programs that start on one. */
export function unfinishedWarning({ app, name }: VolumePlace, member: string): string {
  return `The volume ${name} on ${member} has the files of a first start that did not succeed, ` +
    `so its setup may be incomplete. If you need none of them, run muster undeploy ${app} and ` +
    `muster volume delete ${app}/${name}`;
}

/** A digest of the names, sizes and times of a volume's files, the shallowest first. */
async function fingerprintOf(disk: VolumeDisk, place: VolumePlace): Promise<string> {
  const root = disk.directoryOf(place);
  const hash = createHash("sha256");
  const paths = [""];
  for (const path of paths) {
    hash.update(`${path}\0`);
    try {
      const info = disk.files.info(root + path);
      if (info?.kind === "directory") {
        const names = (await disk.files.list(root + path)).toSorted();
        const room = FINGERPRINT_ENTRIES - paths.length;
        paths.push(...names.slice(0, room).map((name) => `${path}/${name}`));
      } else hash.update(`${info?.size} ${info?.modifiedAt}\0`);
    } catch {
      // An entry that a program has made unreadable counts by its name alone.
    }
  }
  return hash.digest("hex");
}
