/** Stores an image layer once on a member, however many applications use it. */
import { Semaphore } from "../../../base/core/mod.ts";
import { isAppName } from "../config/mod.ts";
import type { Disk } from "./file_writer.ts";
import type { Layer } from "./manifest.ts";
import type { ObjectStore } from "./object_store.ts";
import { verified } from "./transfer.ts";

/** Whether layers may be taken from the application `owner` instead of being received. */
export type MayReuse = (owner: string) => boolean | Promise<boolean>;

/**
 * Makes hard links between the `objects` directories of applications. Each application keeps its
 * own name for a layer, so backups and garbage collection need not know that it is shared.
 *
 * Sharing is only an optimization. If it fails, the layer is received and stored like any file.
 */
export class SharedLayers {
  readonly #disk: Disk;
  readonly #root: string;
  readonly #storeOf: (app: string) => ObjectStore;
  readonly #stopping: AbortSignal;
  /** Without this lock, two applications could each link to the other's file, and share nothing. */
  readonly #deduplicating = new Semaphore(1);

  /** `root` has a directory for each application. */
  constructor(
    disk: Disk,
    root: string,
    storeOf: (app: string) => ObjectStore,
    stopping: AbortSignal,
  ) {
    this.#disk = disk;
    this.#root = root;
    this.#storeOf = storeOf;
    this.#stopping = stopping;
  }

  /**
   * Links the layers that `app` lacks. Anyone can name the digest of a private layer, so `mayReuse`
   * must hold only if the sender could have supplied its bytes.
   */
  async reuse(app: string, layers: readonly Layer[], mayReuse: MayReuse): Promise<void> {
    for (const layer of this.#storeOf(app).missingLayers(layers)) {
      for (const owner of await this.#otherOwners(app, layer)) {
        if (await mayReuse(owner) && await this.#link(layer, owner, app)) break;
      }
    }
  }

  /** Replaces layers that `app` has with links. It gains no content, so needs no `mayReuse`. */
  async deduplicate(app: string, layers: readonly Layer[]): Promise<void> {
    for (const layer of layers) {
      await this.#deduplicating.run(async () => {
        const inodeIn = (name: string) =>
          this.#disk.files.info(this.#storeOf(name).pathOf(layer))?.inode;
        const owners = await this.#otherOwners(app, layer);
        if (owners.some((owner) => inodeIn(owner) === inodeIn(app))) return;
        for (const owner of owners) {
          if (await this.#link(layer, owner, app)) return;
          // Linking fails if the owner's file was just deleted, or is corrupt. If it still exists,
          // replace it with a link to the file of `app`.
          if (this.#has(owner, layer)) await this.#link(layer, app, owner);
        }
      });
    }
  }

  /** The other applications that have a layer. They are sorted, so that all pick the same copy. */
  async #otherOwners(app: string, layer: Layer): Promise<string[]> {
    const names = await this.#disk.files.list(this.#root);
    return names.filter((name) => name !== app && isAppName(name) && this.#has(name, layer)).sort();
  }

  #has(app: string, layer: Layer): boolean {
    try {
      return this.#storeOf(app).missingLayers([layer]).length === 0;
    } catch {
      // One application's unreadable directory must not fail the deploys of all others.
      return false;
    }
  }

  /** Gives one application's copy of a layer to another if it is intact. Returns whether it did. */
  async #link(layer: Layer, from: string, to: string): Promise<boolean> {
    const { files, temporary, discard } = this.#disk;
    if (files.createHardLink === undefined) return false;
    const link = temporary();
    try {
      await files.createHardLink(link, this.#storeOf(from).pathOf(layer));
      // Without this check, an application that has deleted a corrupt copy would get it back.
      const contents = verified(files.read(link, layer[1]), layer, () => new Error("corrupt"));
      for await (const _ of contents) this.#stopping.throwIfAborted();
      await files.rename(link, this.#storeOf(to).pathOf(layer));
      return true;
    } catch {
      this.#stopping.throwIfAborted();
      return false;
    } finally {
      await discard(link);
    }
  }
}
