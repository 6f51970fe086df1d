/**
 * Stores the *rounds* (copies of the volumes) that their *holder* sends to this standby, as:
 *
 *     round.json    the format, the complete round, and the number N of its tree
 *     N/VOLUME/     its files
 *     N+1/VOLUME/   the draft of the next round, if one has begun
 *
 * Replacing `round.json` commits a round. Anything else in the directory is left over.
 */
import { posix } from "node:path";
import { invariant, isInteger, type Json, messageOf } from "../../../../base/core/mod.ts";
import type { ServedCall } from "../../../../base/rpc/mod.ts";
import { ChunkWriter } from "../../../../base/streams/mod.ts";
import { Channel, type Greeting, type Request, type Stamp } from "./channel.ts";
import { DiskFull, Draft, isOutOfSpace, RECORD, sweep } from "./draft.ts";
import { copyToKept, countFiles, type FileCounts, KEPT } from "./kept_round.ts";
import { ROUND_NAME_BYTES, ROUND_RECORD_BYTES } from "./limits.ts";
import {
  type IncomingRound,
  type KeptVolume,
  needsPool,
  type Round,
  type RoundDependencies,
} from "./round.ts";
import { Shell } from "./shell.ts";

/** The versions of this layout. Add one for any change that earlier releases would misread. */
const FORMAT = 1;
const FORMAT_WITH_OWNERS = 2;

/** The contents of `round.json`. Without that file, `tree` is 0. */
interface Stored {
  readonly tree: number;
  readonly round?: Round | undefined;
  /** Whether the files, also the draft's, belong to an image's users. `format` encodes it. */
  readonly hasImageUsers: boolean;
}

/** Keeps one complete round. Only `read` may be called during another call. */
export class RoundStore {
  readonly #dependencies: RoundDependencies;
  /**
   * The stamp of the holder's last request. If the holder recognizes it, the files are as it
   * remembers them. It is not stored: after a restart, the draft may have lost data, or the disk
   * may be older.
   */
  #stamp: Stamp | null = null;
  /** The files of the last tree that this instance has committed. */
  #counted: { readonly tree: number; readonly counts: FileCounts } | undefined;

  /** Keep the instance between rounds: a new one has all its files compared by checksum. */
  constructor(dependencies: RoundDependencies) {
    this.#dependencies = dependencies;
  }

  /** The complete round, with only the volumes that it still has; `undefined` if none is left. */
  async read(): Promise<Round | undefined> {
    const { tree, round } = await this.#load();
    if (round === undefined) return undefined;
    const left = Object.entries(round.volumes).filter(([name]) => this.#has(tree, name));
    // A commit may have replaced the tree meanwhile.
    if ((await this.#load()).tree !== tree) return await this.read();
    return left.length > 0 ? { ...round, volumes: Object.fromEntries(left) } : undefined;
  }

  /** Serves the stream of `RoundSender.send`, and replaces the complete round atomically. */
  async receive(
    round: IncomingRound,
    { pipe, incoming }: Pick<ServedCall, "pipe" | "incoming">,
    signal: AbortSignal,
  ): Promise<void> {
    invariant(pipe !== undefined, "a round arrives as a stream");
    const writer = new ChunkWriter(pipe, pipe.output);
    const send = (chunk: Json) => writer.write(chunk);
    using channel = new Channel(
      this.#dependencies.ports.clock,
      { peer: "holder", incoming, send },
      signal,
    );
    try {
      await this.#serve(round, channel);
    } catch (error) {
      if (!(error instanceof DiskFull) && !isOutOfSpace(messageOf(error))) throw error;
      await this.#keepOnly(await this.#load());
      throw error instanceof DiskFull ? error : new DiskFull();
    }
  }

  /** Moves a volume's files to the absent path `to`, with one durable rename. */
  async take(name: string, to: string): Promise<void> {
    const stored = await this.#load();
    // Other trees have hard links to the files that programs are about to write.
    await this.#keepOnly(stored);
    await this.#move(this.#path(stored.tree, name), to);
  }

  /** Makes the directory `from` a volume of `round`. It can be repeated after a crash. */
  async keep(round: Round, name: string, from: string): Promise<void> {
    const { files, directory } = this.#dependencies;
    const stored = await this.#load();
    const isBegun = stored.round?.number === round.number &&
      stored.round.capturedAt === round.capturedAt;
    const tree = isBegun ? stored.tree : stored.tree + 1;
    if (isBegun && this.#has(tree, name) && !files.info(from)) return;
    if (!files.info(from)) throw new Error(`${from} is missing`);
    await this.#keepOnly(stored);
    await this.#create(directory);
    await this.#create(this.#path(tree));
    // The programs may not have synced their last writes.
    await using shell = this.#shell(false);
    await shell.run("sync the standby's files", "sync -f .");
    await this.#save({ tree, round, hasImageUsers: needsPool(round) });
    await this.#move(from, this.#path(tree, name));
  }

  async #serve(incoming: IncomingRound, channel: Channel): Promise<void> {
    const { number, volumes } = incoming;
    await this.#create(this.#dependencies.directory);
    const hasImageUsers = needsPool(incoming);
    const { tree } = await this.#prepareFor(hasImageUsers);
    const hasRound = Object.keys(volumes).every((name) => this.#has(tree, name));
    if (!hasRound && !this.#has(tree + 1)) this.#stamp = null;
    await channel.send({ stamp: this.#stamp, hasRound } satisfies Greeting);

    await using draft = new Draft(
      { ...this.#dependencies, hasImageUsers, signal: channel.signal },
      channel,
      tree + 1,
    );
    const { capturedAt, digest, followsCrash } = await this.#serveUntilCommit(
      channel,
      draft,
    );
    const round = { number, capturedAt, volumes };
    if (digest === null) {
      await this.#save({ tree, round, hasImageUsers });
    } else {
      const counts = await draft.seal(digest);
      await this.#keepBeforeHarm(incoming, tree, { counts, followsCrash }, channel.signal);
      await this.#save({ tree: draft.tree, round, hasImageUsers });
      this.#counted = { tree: draft.tree, counts };
      await draft.removePrevious();
    }
    await channel.send({});
  }

  /** If `hasImageUsers` has changed, deletes the draft and records that before any file arrives. */
  async #prepareFor(hasImageUsers: boolean): Promise<Stored> {
    const stored = await this.#load();
    if (stored.hasImageUsers === hasImageUsers) return stored;
    await this.#keepOnly(stored);
    // Format 1 cannot describe a store without a complete round, so the record is then deleted.
    if (stored.tree > 0 || hasImageUsers) await this.#save({ ...stored, hasImageUsers });
    else await this.#dependencies.files.remove(this.#path(RECORD));
    return await this.#load();
  }

  /** Passes `incoming.keep` a copy of each volume whose data the draft may destroy. */
  async #keepBeforeHarm(
    incoming: IncomingRound,
    tree: number,
    draft: { readonly counts: FileCounts; readonly followsCrash: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    const { files, directory } = this.#dependencies;
    const names = Object.keys(incoming.volumes).filter((name) => this.#has(tree, name));
    if (names.length === 0) return signal.throwIfAborted();
    await using shell = this.#shell(needsPool(incoming), signal);
    const counts = this.#counted?.tree === tree
      ? this.#counted.counts
      : await countFiles(shell, tree);
    const kept: KeptVolume[] = [];
    for (const name of names.filter((name) => counts.has(name))) {
      const isEmptied = counts.isEmptiedIn(draft.counts, name);
      if (!isEmptied && !draft.followsCrash) continue;
      const failure = await copyToKept(shell, tree, name, files.room(directory) ?? Infinity);
      const moveTo = (to: string) => this.#move(this.#path(KEPT, name), to);
      kept.push({ name, cause: isEmptied ? "emptied" : "crash", failure, moveTo });
    }
    // The copies have hard links into `tree`, so none leaves until only the commit is left to do.
    signal.throwIfAborted();
    for (const volume of kept) await incoming.keep(volume);
  }

  async #serveUntilCommit(channel: Channel, draft: Draft): Promise<Request & { op: "commit" }> {
    while (true) {
      const data: Uint8Array[] = [];
      let dataBytes = 0;
      const request = await channel.receive<Request & { stamp: Stamp }>((bytes) => {
        dataBytes += bytes.length;
        if (dataBytes > 4 * ROUND_NAME_BYTES) throw new Error("the holder sent too many paths");
        data.push(bytes);
      });
      this.#stamp = request.stamp;
      if (request.op === "commit") return request;
      await draft.prepare();
      if (request.op === "prepare") continue;
      if (request.op === "list") await draft.list();
      else if (request.op === "remove") await draft.remove(data);
      else if (request.op === "rsync") await draft.receiveFiles(request.bytes);
      else throw new Error("the standby does not know a request of the holder: upgrade it");
      await channel.send({});
    }
  }

  async #load(): Promise<Stored> {
    const { files } = this.#dependencies;
    const path = this.#path(RECORD);
    if (!files.info(path)) return { tree: 0, hasImageUsers: false };
    const buffer = new Uint8Array(ROUND_RECORD_BYTES);
    const bytes = await files.readAt(path, 0, buffer);
    const text = new TextDecoder().decode(buffer.subarray(0, bytes));
    const stored = await Promise.try(() => JSON.parse(text)).catch(() => undefined);
    if (isInteger(stored?.format, FORMAT_WITH_OWNERS + 1)) {
      throw new Error(`${path} was written by a later release: upgrade this member`);
    }
    const hasImageUsers = stored?.format === FORMAT_WITH_OWNERS;
    if (isInteger(stored?.tree, hasImageUsers ? 0 : 1)) return { ...stored, hasImageUsers };
    throw new Error(`${path} is damaged: rename its directory, and the holder sends a new copy`);
  }

  async #save({ tree, round, hasImageUsers }: Stored): Promise<void> {
    const { files, directory } = this.#dependencies;
    const unfinished = this.#path(`${RECORD}.new`);
    await files.remove(unfinished);
    const format = hasImageUsers ? FORMAT_WITH_OWNERS : FORMAT;
    const text = JSON.stringify({ format, tree, round });
    await files.create(unfinished, 0o600, [new TextEncoder().encode(text)]);
    await files.rename(unfinished, this.#path(RECORD));
    await files.syncDirectory(directory);
  }

  async #move(from: string, to: string): Promise<void> {
    const { files } = this.#dependencies;
    // Only root can move a read-only directory to another parent.
    const mode = files.info(from)?.mode ?? 0o700;
    const isReadOnly = (mode & 0o200) === 0;
    if (isReadOnly) await files.setMode(from, mode | 0o200);
    await files.rename(from, to);
    if (isReadOnly) await files.setMode(to, mode);
    for (const path of [to, from]) await files.syncDirectory(posix.dirname(path));
  }

  async #create(directory: string): Promise<void> {
    const { files } = this.#dependencies;
    if (!files.info(directory)) await files.createDirectory(directory, 0o700);
  }

  /** Deletes the draft and any leftovers. */
  async #keepOnly({ tree, hasImageUsers }: Stored): Promise<void> {
    const { files, directory } = this.#dependencies;
    this.#stamp = null;
    const names = await files.list(directory);
    if (names.every((name) => name === RECORD || name === String(tree))) return;
    await using shell = this.#shell(hasImageUsers);
    await sweep(shell, [tree]);
  }

  #shell(hasImageUsers: boolean, signal: AbortSignal = new AbortController().signal): Shell {
    return new Shell({ ...this.#dependencies, hasImageUsers, signal });
  }

  #has(...names: (string | number)[]): boolean {
    return this.#dependencies.files.info(this.#path(...names))?.kind === "directory";
  }

  #path(...names: (string | number)[]): string {
    return [this.#dependencies.directory, ...names].join("/");
  }
}
