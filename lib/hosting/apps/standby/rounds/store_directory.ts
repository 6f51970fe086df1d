/**
 * The standby's directory, in which it stores the *rounds* (copies of the volumes) of their holder:
 *
 *     round.json    the format, the complete round, and the number N of its tree
 *     N/VOLUME/     its files
 *     .journal*     in format 3, later rounds, which the tree may have only in part
 *     N+1/VOLUME/   the draft of the next round, if one has begun
 *
 * A round is committed in the journal, or by replacing `round.json`. Anything else is left over.
 */
import { posix } from "node:path";
import { isInteger } from "../../../../base/core/mod.ts";
import { RECORD, sweep } from "./draft.ts";
import { copyToKept, countFiles, KEPT } from "./kept_round.ts";
import { ROUND_RECORD_BYTES } from "./limits.ts";
import type { IncomingRound, KeptVolume, Round, RoundDependencies } from "./round.ts";
import { run, type Sandbox } from "./shell.ts";

/** The versions of this layout. Add one for any change that earlier releases would misread. */
const FORMAT = 1;
const FORMAT_WITH_OWNERS = 2;
/** Only while rounds arrive, or after a crash, so that a member can go back to 0.8.0. */
const FORMAT_WITH_JOURNAL = 3;

/** The contents of `round.json`. Without that file, `tree` is 0. */
export interface Stored {
  readonly tree: number;
  readonly round?: Round | undefined;
  /** The instance of `RoundSender` that has sent that round. */
  readonly sender?: string | undefined;
  /** Whether the files, also the draft's, belong to an image's users. */
  readonly hasImageUsers: boolean;
  readonly hasJournal?: boolean;
}

/** Reads and changes that directory. */
export class StoreDirectory {
  readonly dependencies: RoundDependencies;

  constructor(dependencies: RoundDependencies) {
    this.dependencies = dependencies;
  }

  async load(): Promise<Stored> {
    const { files } = this.dependencies;
    const path = this.path(RECORD);
    if (!files.info(path)) return { tree: 0, hasImageUsers: false };
    const buffer = new Uint8Array(ROUND_RECORD_BYTES);
    const bytes = await files.readAt(path, 0, buffer);
    const text = new TextDecoder().decode(buffer.subarray(0, bytes));
    const stored = await Promise.try(() => JSON.parse(text)).catch(() => undefined);
    if (isInteger(stored?.format, FORMAT_WITH_JOURNAL + 1)) {
      throw new Error(`${path} was written by a later release: upgrade this member`);
    }
    const hasJournal = stored?.format === FORMAT_WITH_JOURNAL;
    const hasImageUsers = hasJournal ? stored.hasImageUsers : stored?.format === FORMAT_WITH_OWNERS;
    if (isInteger(stored?.tree, hasImageUsers ? 0 : 1)) {
      return { ...stored, hasImageUsers, hasJournal };
    }
    throw new Error(`${path} is damaged: rename its directory, and the holder sends a new copy`);
  }

  /** Replaces the record durably. Without `hasJournal`, it then deletes the journal. */
  async save({ tree, round, sender, hasImageUsers, hasJournal }: Stored): Promise<void> {
    const { files, directory } = this.dependencies;
    const unfinished = this.path(`${RECORD}.new`);
    await files.remove(unfinished);
    const format = hasJournal ? FORMAT_WITH_JOURNAL : hasImageUsers ? FORMAT_WITH_OWNERS : FORMAT;
    const text = JSON.stringify({ format, tree, round, sender, hasImageUsers });
    await files.create(unfinished, 0o600, [new TextEncoder().encode(text)]);
    await files.rename(unfinished, this.path(RECORD));
    await files.syncDirectory(directory);
    for (const name of hasJournal ? [] : await files.list(directory)) {
      if (name.startsWith(".journal")) await files.remove(this.path(name));
    }
  }

  /** Makes the draft `next.tree` the complete round, after keeping what it may destroy. */
  async commitDraft(
    sandbox: Sandbox,
    incoming: IncomingRound,
    next: Stored,
    followsCrash: boolean,
  ): Promise<void> {
    await run(sandbox, "sync the standby's files", "sync -f .");
    const kept = await this.#copyEndangered(sandbox, incoming, next.tree - 1, followsCrash);
    // The copies have hard links into the old tree, so none leaves until only the commit is left.
    sandbox.signal.throwIfAborted();
    for (const volume of kept) await incoming.keep(volume);
    await this.save(next);
    await sweep(sandbox, [next.tree]);
  }

  /** Deletes the draft and any leftovers. */
  async keepOnly({ tree, hasImageUsers }: Stored): Promise<void> {
    const { files, directory } = this.dependencies;
    const names = await files.list(directory);
    if (names.every((name) => name === RECORD || name === String(tree))) return;
    await sweep(this.sandbox(hasImageUsers), [tree]);
  }

  /** Renames a directory durably. */
  async move(from: string, to: string): Promise<void> {
    const { files } = this.dependencies;
    // Only root can move a read-only directory to another parent.
    const mode = files.info(from)?.mode ?? 0o700;
    const isReadOnly = (mode & 0o200) === 0;
    if (isReadOnly) await files.setMode(from, mode | 0o200);
    await files.rename(from, to);
    if (isReadOnly) await files.setMode(to, mode);
    for (const path of [to, from]) await files.syncDirectory(posix.dirname(path));
  }

  /** Creates a directory in the store, or without names the store's own, unless it exists. */
  async create(...names: (string | number)[]): Promise<void> {
    if (!this.has(...names)) {
      await this.dependencies.files.createDirectory(this.path(...names), 0o700);
    }
  }

  /** A sandbox with the whole store. */
  sandbox(hasImageUsers: boolean, signal: AbortSignal = new AbortController().signal): Sandbox {
    return { ...this.dependencies, hasImageUsers, signal };
  }

  /** Whether there is such a directory. */
  has(...names: (string | number)[]): boolean {
    return this.dependencies.files.info(this.path(...names))?.kind === "directory";
  }

  path(...names: (string | number)[]): string {
    return [this.dependencies.directory, ...names].join("/");
  }

  /** Copies each volume of a tree whose data the next tree may destroy. */
  async #copyEndangered(
    sandbox: Sandbox,
    { volumes }: IncomingRound,
    tree: number,
    followsCrash: boolean,
  ): Promise<KeptVolume[]> {
    const { files, directory } = this.dependencies;
    const names = Object.keys(volumes).filter((name) => this.has(tree, name));
    if (names.length === 0) return [];
    const counts = await countFiles(sandbox, tree);
    const next = await countFiles(sandbox, tree + 1);
    const kept: KeptVolume[] = [];
    for (const name of names.filter((name) => counts.has(name))) {
      const isEmptied = counts.isEmptiedIn(next, name);
      if (!isEmptied && !followsCrash) continue;
      const failure = await copyToKept(sandbox, tree, name, files.room(directory) ?? Infinity);
      const moveTo = (to: string) => this.move(this.path(KEPT, name), to);
      kept.push({ name, cause: isEmptied ? "emptied" : "crash", failure, moveTo });
    }
    return kept;
  }
}
