/**
 * The standby's end of one stream of *rounds* (atomic updates of its copy of the volumes) from
 * their *holder*. `store.ts` creates it. A round's patches go through a journal into the current
 * copy, the *tree*. Those of a first round, and of one that may destroy data, go to a *draft*
 * instead: the next tree, which replaces the current one at the commit.
 */
import { Buffer } from "node:buffer";
import type { Channel, Commit, Request } from "./channel.ts";
import { checkRoom, prepareDraft } from "./draft.ts";
import { ENTRY_BYTES, PENDING_PIECES, TAKEN_BYTES } from "./limits.ts";
import type { Writer } from "./program/mod.ts";
import { ProgramProcess } from "./program_process.ts";
import type { IncomingRound } from "./round.ts";
import { runServer } from "./rsync.ts";
import type { Stored, StoreDirectory } from "./store_directory.ts";

/** What the journal says of each round. */
type Journaled = Pick<Stored, "round" | "sender">;

/** Applies the journal that a crash has left, if there is one. */
export async function recover(store: StoreDirectory): Promise<void> {
  const stored = await store.load();
  if (!stored.hasJournal) return;
  await using writer = startWriter(store, stored, Object.keys(stored.round?.volumes ?? {}));
  const last = await writer.call("replay") as Journaled | null;
  await writer.call("sync");
  await store.save({ ...stored, ...last, hasJournal: false });
}

/** Serves a holder that sends patches. Disposing of it leaves a store that needs no journal. */
export class Receiver implements AsyncDisposable {
  /** What `round.json` would say without a journal. */
  stored: Stored;
  readonly #store: StoreDirectory;
  readonly #incoming: IncomingRound;
  readonly #channel: Channel;
  readonly #writer: ProgramProcess<Writer>;
  readonly #pending: Promise<void>[] = [];
  /** The bytes in the journal that the tree has yet to find room for. */
  #openBytes = 0;
  /** Set while the tree may have a part of a round, which only a replay repairs. */
  #isApplying = false;

  constructor(store: StoreDirectory, stored: Stored, incoming: IncomingRound, channel: Channel) {
    this.stored = stored;
    this.#store = store;
    this.#incoming = incoming;
    this.#channel = channel;
    this.#writer = startWriter(store, stored, Object.keys(incoming.volumes));
  }

  /** Serves requests until the stream ends, which it throws. */
  async serve(hasRound: boolean): Promise<never> {
    const channel = this.#channel;
    const side = channel.openSide();
    checkRoom(this.#store.dependencies, 0);
    await (hasRound ? this.#openJournal() : this.#openDraft());
    const comparing = this.#serveComparisons(side).catch((error) => channel.fail(error));
    try {
      await channel.send({});
      while (true) {
        const request = await this.#receiveRequest();
        if (request.op === "hashes") await this.#sendHashes(request);
        else if (request.op === "commit") await this.#commit(request);
        else throw new Error("the standby does not know a request of the holder: upgrade it");
        await channel.send({});
      }
    } catch (error) {
      channel.fail(error);
      throw error;
    } finally {
      await comparing;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using _ = this.#writer;
    // If this fails, the next use of the store replays the journal.
    if (!this.#isApplying) await this.#closeJournal().catch(() => {});
  }

  /** Returns the next request, once the program has taken the patches before it. */
  async #receiveRequest(): Promise<Request> {
    const chunks: Uint8Array[] = [];
    const take = () => this.#take(Buffer.concat(chunks.splice(0)));
    const request = await this.#channel.receive<Request>(async (bytes) => {
      chunks.push(bytes);
      if (chunks.reduce((sum, { length }) => sum + length, 0) >= TAKEN_BYTES) await take();
    });
    if (chunks.length > 0) await take();
    await Promise.all(this.#pending.splice(0));
    return request;
  }

  async #take(bytes: Uint8Array): Promise<void> {
    const { dependencies } = this.#store;
    if (this.stored.hasJournal) this.#openBytes += bytes.length;
    checkRoom(dependencies, this.#openBytes || bytes.length);
    // A record that does not fit would leave the tree half changed, until somebody frees space.
    const taken = this.#writer.call("take", bytes).then((created) =>
      checkRoom(dependencies, this.#openBytes + created * ENTRY_BYTES, created)
    );
    taken.catch((error) => this.#channel.fail(error));
    if (this.#pending.push(taken) > PENDING_PIECES) await this.#pending.shift();
  }

  async #sendHashes({ path, key }: Request & { op: "hashes" }): Promise<void> {
    const hashes = await this.#channel.wait(this.#writer.call("hashes", path, key));
    await this.#channel.sendData(new TextEncoder().encode(JSON.stringify(hashes)));
  }

  async #commit({ number, sender, capturedAt, followsCrash }: Commit): Promise<void> {
    const incoming = this.#incoming;
    const { signal } = this.#channel;
    const next: Journaled = { round: { number, capturedAt, volumes: incoming.volumes }, sender };
    let isCommitted = false;
    signal.throwIfAborted();
    if (this.stored.hasJournal && !followsCrash) {
      this.#isApplying = true;
      isCommitted = await this.#writer.call("commit", next);
      this.#isApplying = false;
    }
    if (isCommitted) this.stored = { ...this.stored, ...next };
    else {
      if (this.stored.hasJournal) await this.#openDraft();
      const committed = { ...this.stored, ...next, tree: this.stored.tree + 1 };
      const sandbox = this.#store.sandbox(committed.hasImageUsers, signal);
      await this.#store.commitDraft(sandbox, incoming, committed, followsCrash);
      this.stored = committed;
      await this.#openJournal();
    }
    this.#openBytes = 0;
    incoming.committed?.();
  }

  async #openJournal(): Promise<void> {
    const { tree, hasImageUsers } = this.stored;
    // A draft that is left over shares files with the tree, which would all have to be copied.
    await this.#store.keepOnly(this.stored);
    const volumes = Object.keys(this.#incoming.volumes);
    await this.#writer.call("openJournal", { tree, hasImageUsers, volumes });
    this.stored = { ...this.stored, hasJournal: true };
    await this.#store.save(this.stored);
  }

  async #closeJournal(): Promise<void> {
    if (!this.stored.hasJournal) return;
    await this.#writer.call("sync");
    await this.#store.save({ ...this.stored, hasJournal: false });
    this.stored = { ...this.stored, hasJournal: false };
  }

  async #openDraft(): Promise<void> {
    await this.#closeJournal();
    const { tree, hasImageUsers } = this.stored;
    await prepareDraft(this.#store.sandbox(hasImageUsers, this.#channel.signal), tree + 1);
    const volumes = Object.keys(this.#incoming.volumes);
    await this.#writer.call("openDraft", { tree: tree + 1, hasImageUsers, volumes });
  }

  /** Each request on the side channel runs rsync, in a sandbox with only the tree in use. */
  async #serveComparisons(side: Channel): Promise<never> {
    while (true) {
      await side.receive();
      const { tree, hasJournal, hasImageUsers } = this.stored;
      const directory = this.#store.path(
        hasJournal || !this.#store.has(tree + 1) ? tree : tree + 1,
      );
      await runServer({ ...this.#store.sandbox(hasImageUsers, side.signal), directory }, side);
    }
  }
}

/** It outlasts the stream, to finish a commit and to close the journal. */
function startWriter(
  store: StoreDirectory,
  { tree, hasImageUsers }: Stored,
  volumes: readonly string[],
): ProgramProcess<Writer> {
  const sandbox = store.sandbox(hasImageUsers);
  return new ProgramProcess(sandbox, "writer", { tree, hasImageUsers, volumes });
}
