import { ClusterError, type NodeId, Semaphore } from "../../../base/core/mod.ts";
import { copyOf } from "../copies/mod.ts";
import type { Application } from "../config/mod.ts";
import type { VolumeRecord, VolumeRecords } from "../records.ts";
import { markSetupPending } from "./first_start.ts";
import { linkVolume } from "./links.ts";
import type { VolumePlace } from "../volume_inventory.ts";
import { otherUsersText, suitsUsers } from "./owners.ts";
import { discardConverted } from "./replacement.ts";
import { isCopyOf, isCopyOn, kindOf, type Marker, markerOf, named, pathOf } from "./rules.ts";
import type { VolumeDisk } from "./volume_disk.ts";

/** A member must not use a volume. Any other error of a check leaves that open. */
export class UnusableVolume extends ClusterError {
  /** `why` continues "the volume NAME". */
  constructor(name: string, why: string) {
    super("UNAVAILABLE", `the volume "${name}" ${why}`, { retryable: false });
  }
}

/** Decides whether this member may start a process on an application's volumes. */
export class MemberVolumes {
  /** Their directories. */
  readonly disk: VolumeDisk;
  /** Orders the changes of markers, and the reads that they depend on. */
  readonly changes: Semaphore = new Semaphore(1);
  readonly #self: NodeId;
  /** The last change of links in each release. Its programs can slow that, but no other's. */
  readonly #linking = new Map<string, Promise<unknown>>();

  /** `self` is this member. */
  constructor(self: NodeId, disk: VolumeDisk) {
    this.#self = self;
    this.disk = disk;
  }

  /** Links the volumes into a release's directory: see `linkVolume`. */
  async link(
    { name: app, volumes = {}, image }: Application,
    directory: string,
    isFresh: boolean,
  ): Promise<void> {
    // With `image`, the sandbox mounts the volumes, so no links are needed.
    if (image !== undefined) return;
    for (const [name, options] of Object.entries(volumes)) {
      const target = this.disk.directoryOf({ app, name, source: options.source });
      const link = () =>
        linkVolume(this.disk.filesIn(directory), directory, pathOf(options), target, isFresh);
      const linked = this.#linking.get(directory)?.then(link, link) ?? link();
      this.#linking.set(directory, linked);
      const obstacle = await linked.finally(() => {
        if (this.#linking.get(directory) === linked) this.#linking.delete(directory);
      });
      if (obstacle !== undefined) throw new UnusableVolume(name, `cannot be used: ${obstacle}`);
    }
  }

  /**
   * Resolves if a process in the release's directory would see the current data of every volume.
   *
   * @param records as last heard from the master, perhaps before a restart.
   * @throws {UnusableVolume} if it would not.
   */
  async check(
    application: Application,
    directory: string,
    records: VolumeRecords | undefined,
  ): Promise<void> {
    for (const [name, options] of Object.entries(application.volumes ?? {})) {
      const place = { app: application.name, name, source: options.source };
      const record = named(records, name);
      if (record?.kind !== kindOf(options)) throw new UnusableVolume(name, "has been deleted");
      if (record.kind === "source") {
        await this.#checkMount(place, record, directory);
        continue;
      }
      const marker = await this.changes.run(() =>
        record.kind === "perMember"
          ? this.#findOrCreate(place, record)
          : this.#checkHeld(place, record)
      );
      if (!suitsUsers(marker, application)) {
        throw new UnusableVolume(name, `is ${otherUsersText(application)}: see muster volume list`);
      }
    }
    await this.link(application, directory, false);
  }

  /**
   * Fills a new volume with an image's files. A volume that has ever been seen with files, or that
   * was adopted, restored or moved, is left alone.
   *
   * @param fill writes the files durably into an empty directory. Absent if the image has none.
   */
  async seed(place: VolumePlace, fill?: (directory: string) => Promise<void>): Promise<void> {
    const { disk, changes } = this;
    if (disk.isSeeded(place)) return;
    // An adoption, a restore and a move each raise the epoch.
    const isNew = async () => {
      const found = await disk.find(place);
      return found !== undefined && !found.marker?.epoch && await disk.isEmpty(place);
    };
    await using seed = fill && await isNew() ? await disk.scratch() : undefined;
    if (seed !== undefined) await fill?.(seed.path);
    await changes.run(async () => {
      // With an image's users, even an empty directory has an owner and a mode to pass on.
      const hasFiles = seed !== undefined &&
        (await disk.hasImageUsers(place) || (await disk.files.list(seed.path)).length > 0);
      if (hasFiles && await isNew()) {
        await disk.replaceIfEmpty(place, seed.path);
        await markSetupPending(disk, place);
      }
      if (hasFiles || !await isNew()) await disk.markSeeded(place);
    });
  }

  /** This member's own copy has a marker only if that must say that it has an image's users. */
  async #findOrCreate(place: VolumePlace, record: VolumeRecord): Promise<Marker | undefined> {
    const found = await this.disk.find(place);
    if (found !== undefined) return found.marker;
    const marker = record.hasImageUsers && markerOf(record);
    await this.disk.create(place, marker);
    return marker;
  }

  async #checkMount(place: VolumePlace, record: VolumeRecord, release: string): Promise<void> {
    const found = await this.disk.find(place);
    if (found === undefined || !isCopyOf(record, found.marker)) {
      throw new UnusableVolume(place.name, `is not mounted at ${place.source}`);
    }
    const refusal = this.disk.claim(place, found, release);
    if (refusal !== undefined) throw new UnusableVolume(place.name, `cannot be used: ${refusal}`);
  }

  async #checkHeld(place: VolumePlace, record: VolumeRecord): Promise<Marker> {
    const { id, epoch, holder, movingTo } = record;
    const unusable = (why: string) => new UnusableVolume(place.name, why);
    if (record.replacement?.conversion !== undefined) throw unusable("is being converted");
    if (record.replacement !== undefined) throw unusable("is being restored");
    if (movingTo && !movingTo.isPreparing) throw unusable(`is being moved to ${movingTo.name}`);
    if (record.copies?.needsAdoption) throw unusable("waits for muster volume adopt");
    const isHere = record.copies ? copyOf(record, this.#self) : holder?.id === this.#self;
    if (!isHere) {
      throw unusable(record.copies ? "has no copy here" : `is on another member, ${holder?.name}`);
    }
    const found = await this.disk.find(place);
    if (found === undefined) await this.disk.unmarkIfLost(place).catch(() => {});
    const marker = found?.marker;
    if (marker?.id !== id) throw unusable(`is missing from ${this.disk.directoryOf(place)}`);
    if (!isCopyOn(record, this.#self, marker)) {
      throw unusable("may have been moved to another member");
    }
    // The copy in use has the highest epoch, which tells it from older ones after a restore.
    if (marker.epoch < epoch && !record.copies) await this.disk.mark(place, record).catch(() => {});
    await discardConverted(this.disk, place, epoch).catch(() => {});
    return marker;
  }
}
