/**
 * Applies the *patches* (changes of one path) that a standby receives. `../receiver.ts` calls it.
 * The patches of one *round* form a *record* in the journal, and reach the current copy (the
 * *tree*) only when that is committed. A first round, or one that may destroy data, goes straight
 * to a *draft* instead: a second tree, which the node then makes the current one.
 */
import { BlockHasher } from "./blocks.ts";
import { type Apply, Journal, replay, syncStore } from "./journal.ts";
import { EMPTIED_FILES, ROUTINE_EMPTYINGS } from "./limits.ts";
import { type BlockHashes, frameSplitter, type Patch, volumeOf } from "./messages.ts";
import { Tree, type TreeOptions } from "./tree.ts";

/** The node calls one method at a time. */
export class Writer {
  readonly #split = frameSplitter<Patch>();
  readonly #apply: Apply = (patch) => this.#tree.apply(patch);
  #tree: Tree;
  #journal: Journal | undefined;
  /** The files with contents at or below each path that the open record deletes or empties. */
  readonly #lost = new Map<string, number>();
  /** How many entries it creates, at most. */
  #created = 0;
  /** How many records have deleted all of a volume's few files. */
  readonly #emptyings = new Map<string, number>();

  constructor(options: TreeOptions) {
    this.#tree = new Tree(options);
  }

  /** Has later patches go to the current tree, through a new journal. */
  async openJournal(options: TreeOptions): Promise<void> {
    this.#tree = new Tree(options);
    this.#journal = new Journal();
    await syncStore(false);
  }

  /** Has later patches go to a draft, and also those of the journal's open record. */
  async openDraft(options: TreeOptions): Promise<void> {
    this.#tree = new Tree(options);
    this.#tree.removeOtherVolumes();
    using journal = this.#journal;
    this.#journal = undefined;
    this.#lost.clear();
    this.#created = 0;
    await journal?.applyOpen(this.#apply);
  }

  /** Takes a piece of the stream of patches. Returns how many entries the open record creates. */
  async take(bytes: Uint8Array): Promise<number> {
    this.#journal?.append(bytes);
    for (const frame of this.#split(bytes)) {
      if (this.#journal === undefined) await this.#apply(frame);
      else this.#count(frame.message);
    }
    return this.#created;
  }

  /** The hashes of a file, without the open record. */
  hashes(path: string, key: string): Promise<BlockHashes | null> {
    return this.#tree.hashes(path, new BlockHasher(key));
  }

  /** Commits the open record. Returns `false` instead if it may empty a volume. */
  async commit(round: unknown): Promise<boolean> {
    for (const [volume, paths] of Map.groupBy(this.#lost, ([path]) => volumeOf(path))) {
      const lost = paths.reduce((sum, [, files]) => sum + files, 0);
      // A small loss must leave one file, and a large one half of them.
      const enough = lost < EMPTIED_FILES ? lost + 1 : 2 * lost;
      const emptyings = this.#emptyings.get(volume) ?? 0;
      if (lost < EMPTIED_FILES && emptyings >= ROUTINE_EMPTYINGS) continue;
      if (this.#tree.countFiles(volume, enough) >= enough) continue;
      if (lost < EMPTIED_FILES) this.#emptyings.set(volume, emptyings + 1);
      return false;
    }
    this.#lost.clear();
    this.#created = 0;
    await this.#journal?.commit(round, this.#apply);
    return true;
  }

  /** Applies the journal of an earlier run, and returns its last round. */
  async replay(): Promise<unknown> {
    return await replay(this.#apply) ?? null;
  }

  /** Makes the tree durable, so that it no longer needs the journal. */
  async sync(): Promise<void> {
    await this.#journal?.idle();
    await syncStore();
  }

  #count(patch: Patch): void {
    const { op, path } = patch;
    if (op === "attributes" && !this.#tree.has(path)) this.#created++;
    if (op !== "remove" && op !== "link" && (op !== "file" || patch.size > 0)) return;
    const files = this.#tree.countFiles(path);
    if (files > 0) this.#lost.set(path, files);
  }
}
