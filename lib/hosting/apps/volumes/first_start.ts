/**
 * Detects that the first start on a volume did not succeed. A database's entrypoint skips its setup
 * if it finds any files, so the next start would look healthy on a half-initialized database.
 *
 * A new volume has a setup file beside it. Before the first start, that file gets a fingerprint of
 * the volume's contents, and a successful start deletes the file. If it is still there and the
 * contents have changed, the setup was interrupted.
 */
import { createHash } from "node:crypto";
import { type Application, isTcpServer } from "../config/mod.ts";
import { FINGERPRINT_ENTRIES } from "./limits.ts";
import type { SetupState, VolumePlace } from "../volume_inventory.ts";
import { isMountPoint } from "./mount_points.ts";
import type { VolumeDisk } from "./volume_disk.ts";

/**
 * Prefixes the fingerprint once a first start has begun. Any later change of the volume is
 * attributed to that start.
 */
const STARTED = "started ";

/**
 * Reads a volume's setup state. The volume also counts as `done` if something other than a start
 * wrote its files, or if it has no setup file, as volumes that were created before those files.
 */
export async function setupStateOf(disk: VolumeDisk, place: VolumePlace): Promise<SetupState> {
  const recorded = await disk.readSetup(place);
  if (recorded === undefined) return "done";
  const isEmpty = await disk.isEmpty(place).catch(() => false);
  if (isEmpty || recorded.endsWith(await fingerprintOf(disk, place))) return "new";
  return recorded.startsWith(STARTED) ? "unfinished" : "done";
}

/**
 * Records a new volume's fingerprint without the `STARTED` prefix. Files that a hook or an operator
 * adds afterwards then make the volume `done`, not `unfinished`.
 */
export async function markSetupPending(disk: VolumeDisk, place: VolumePlace): Promise<void> {
  if (await disk.readSetup(place) === undefined) return;
  await disk.writeSetup(place, await fingerprintOf(disk, place));
}

/** Records durably that a first start begins, so that even a power failure in it is detected. */
export async function beginSetup(disk: VolumeDisk, place: VolumePlace): Promise<void> {
  await disk.writeSetup(place, STARTED + await fingerprintOf(disk, place));
}

/**
 * Whether an application must not start on an unfinished volume, because it looks like a database
 * image. Other applications only get a warning: the user wrote their start scripts, and many such
 * scripts repeat their setup on every start.
 */
export function requiresFinishedSetup({ image, programs }: Application): boolean {
  return image !== undefined && Object.values(programs).some(isTcpServer);
}

/** The message that refuses an unfinished volume. */
export function unfinishedRefusal({ app, name }: VolumePlace, member: string): string {
  return `The first start on the volume ${name} did not succeed. To use its files, run muster ` +
    `volume adopt ${app}/${name} ${member}; if you need none of them, muster volume delete ` +
    `${app}/${name}`;
}

/** The warning for programs that start on an unfinished volume anyway. */
export function unfinishedWarning({ app, name }: VolumePlace, member: string): string {
  return `The volume ${name} on ${member} has the files of a first start that did not succeed, ` +
    `so its setup may be incomplete. If you need none of them, run muster undeploy ${app} and ` +
    `muster volume delete ${app}/${name}`;
}

/**
 * A digest of the names, sizes and times of a volume's files, the shallowest first. Mount points
 * are left out.
 */
async function fingerprintOf(disk: VolumeDisk, place: VolumePlace): Promise<string> {
  const root = disk.directoryOf(place);
  const tree = await disk.treeOf(place);
  const hash = createHash("sha256");
  const paths = [""];
  let count = 0;
  // The walk is breadth-first: the loop also visits the paths that it appends.
  for (const path of paths) {
    let entry = `${path}\0`;
    try {
      const info = tree.info(root + path);
      if (info?.kind === "directory") {
        const names = (await tree.list(root + path)).toSorted();
        // Mount points are skipped below, so twice as many paths are queued as are hashed.
        const room = 2 * FINGERPRINT_ENTRIES - paths.length;
        paths.push(...names.slice(0, room).map((name) => `${path}/${name}`));
      } else entry += `${info?.size} ${info?.modifiedAt}\0`;
      if (isMountPoint(info)) continue;
    } catch {
      // An entry that a program has made unreadable counts by its name alone.
    }
    hash.update(entry);
    count++;
    if (count === FINGERPRINT_ENTRIES) break;
  }
  return hash.digest("hex");
}
