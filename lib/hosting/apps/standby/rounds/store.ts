/** Stores the *rounds* (copies of the volumes) that their *holder* sends to this standby. */
import { invariant, type Json, messageOf } from "../../../../base/core/mod.ts";
import type { ServedCall } from "../../../../base/rpc/mod.ts";
import { ChunkWriter } from "../../../../base/streams/mod.ts";
import { Channel, type Greeting } from "./channel.ts";
import { DiskFull, isOutOfSpace, RECORD } from "./draft.ts";
import { type RsyncRequest, serveRsyncRound, type Stamp } from "./previous_holder.ts";
import { Receiver, recover } from "./receiver.ts";
import { type IncomingRound, needsPool, type Round, type RoundDependencies } from "./round.ts";
import { run } from "./shell.ts";
import { type Stored, StoreDirectory } from "./store_directory.ts";

/** Keeps one complete round. Only `read` may be called during another call. */
export class RoundStore {
  readonly #store: StoreDirectory;
  /** Set while patches arrive. */
  #receiver: Receiver | undefined;
  #recovery: Promise<void> | undefined;
  /** See {@linkcode Stamp}. */
  #stamp: Stamp | null = null;

  /** Touches nothing yet. */
  constructor(dependencies: RoundDependencies) {
    this.#store = new StoreDirectory(dependencies);
  }

  /** The complete round, with only the volumes that it still has; `undefined` if none is left. */
  async read(): Promise<Round | undefined> {
    const { tree, round } = await this.#load();
    if (round === undefined) return undefined;
    const left = Object.entries(round.volumes).filter(([name]) => this.#store.has(tree, name));
    // A commit may have replaced the tree meanwhile.
    if ((await this.#load()).tree !== tree) return await this.read();
    return left.length > 0 ? { ...round, volumes: Object.fromEntries(left) } : undefined;
  }

  /** Serves a stream of `RoundSender` until it ends. Each round replaces the last atomically. */
  async receive(
    round: IncomingRound,
    { pipe, incoming }: Pick<ServedCall, "pipe" | "incoming">,
    signal: AbortSignal,
  ): Promise<void> {
    invariant(pipe !== undefined, "a round arrives as a stream");
    const writer = new ChunkWriter(pipe, pipe.output);
    const send = (chunk: Json) => writer.write(chunk);
    const { clock } = this.#store.dependencies.ports;
    using channel = new Channel(clock, { peer: "holder", incoming, send }, signal);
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
    await this.#store.move(this.#store.path(stored.tree, name), to);
  }

  /** Makes the directory `from` a volume of `round`. It can be repeated after a crash. */
  async keep(round: Round, name: string, from: string): Promise<void> {
    const store = this.#store;
    const { files } = store.dependencies;
    const stored = await this.#load();
    const isBegun = stored.round?.number === round.number &&
      stored.round.capturedAt === round.capturedAt;
    const tree = isBegun ? stored.tree : stored.tree + 1;
    if (isBegun && store.has(tree, name) && !files.info(from)) return;
    if (!files.info(from)) throw new Error(`${from} is missing`);
    await this.#keepOnly(stored);
    await store.create();
    await store.create(tree);
    // The programs may not have synced their last writes.
    await run(store.sandbox(false), "sync the standby's files", "sync -f .");
    await store.save({ tree, round, hasImageUsers: needsPool(round) });
    await store.move(from, store.path(tree, name));
  }

  async #serve(incoming: IncomingRound, channel: Channel): Promise<void> {
    const store = this.#store;
    await store.create();
    const stored = await this.#prepareFor(needsPool(incoming));
    const { tree, round, sender } = stored;
    const hasRound = Object.keys(incoming.volumes).every((name) => store.has(tree, name));
    if (!hasRound && !store.has(tree + 1)) this.#stamp = null;
    const base = { number: round?.number ?? 0, ...sender && { sender } };
    const greeting: Greeting = {
      hasRound,
      base,
      isEmpty: !store.has(tree) && !store.has(tree + 1),
    };
    await channel.send({ ...greeting, stamp: this.#stamp } as Json);

    const first = await channel.receive<RsyncRequest | { op: "patches" }>();
    if (first.op !== "patches") {
      const stamped = (stamp: Stamp) => this.#stamp = stamp;
      return await serveRsyncRound({ store, stored, incoming, channel, stamped }, first);
    }
    this.#stamp = null;
    try {
      await using receiver = this.#receiver = new Receiver(store, stored, incoming, channel);
      await receiver.serve(hasRound);
    } finally {
      this.#receiver = undefined;
    }
  }

  /** If `hasImageUsers` has changed, deletes the draft and records that before any file arrives. */
  async #prepareFor(hasImageUsers: boolean): Promise<Stored> {
    const store = this.#store;
    const stored = await this.#load();
    if (stored.hasImageUsers === hasImageUsers) return stored;
    await this.#keepOnly(stored);
    // Format 1 cannot describe a store without a complete round, so the record is then deleted.
    if (stored.tree > 0 || hasImageUsers) await store.save({ ...stored, hasImageUsers });
    else await store.dependencies.files.remove(store.path(RECORD));
    return await this.#load();
  }

  /** The record with the journal's last round. Unless patches arrive, the tree then has that. */
  async #load(): Promise<Stored> {
    const stored = await this.#store.load();
    if (!stored.hasJournal) return stored;
    if (this.#receiver) return this.#receiver.stored;
    await (this.#recovery ??= recover(this.#store).finally(() => this.#recovery = undefined));
    return await this.#load();
  }

  #keepOnly(stored: Stored): Promise<void> {
    this.#stamp = null;
    return this.#store.keepOnly(stored);
  }
}
