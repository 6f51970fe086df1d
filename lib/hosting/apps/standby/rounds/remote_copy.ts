/**
 * The standby's files as the *holder* of the volumes sees and changes them. A *round* (one copy of
 * the volumes) goes into the standby's *draft*, a directory that a commit makes the complete round.
 */
import { setImmediate } from "node:timers/promises";
import { ClusterError } from "../../../../base/core/mod.ts";
import type { Channel, Greeting, Request } from "./channel.ts";
import { FILE_COST_BYTES } from "./limits.ts";
import {
  addToDigest,
  entryParser,
  lengthOf,
  linkGroups,
  type Listing,
  typeOf,
  visit,
} from "./listing.ts";
import type { Plan } from "./plan.ts";
import { isReceiverError, replaceFlags, runClient, VANISHED } from "./rsync.ts";
import { encodeRecords, failure, recordSplitter, type Sandbox } from "./shell.ts";
import { LIVE } from "./stage.ts";

/** What the holder remembers between rounds. Without it, all files are compared by checksum. */
export class CopyMemory {
  readonly sender: string = crypto.randomUUID();
  /** The sequence number of the last request. */
  requested = 0;
  /** The sequence number of the last request that the standby has answered. */
  answered = 0;
  /**
   * The standby's draft, or its complete round if it has none. Even after a failed round, each
   * entry with `isSettled` describes its file correctly, because an entry is dropped before its
   * file is touched.
   */
  entries: Listing = new Map();
}

/** The holder's requests during one round. */
export class RemoteCopy {
  readonly #memory: CopyMemory;
  readonly #channel: Channel;
  readonly #sandbox: Sandbox;
  #hasRound = false;

  constructor(memory: CopyMemory, channel: Channel, sandbox: Sandbox) {
    this.#memory = memory;
    this.#channel = channel;
    this.#sandbox = sandbox;
  }

  /** Reads the greeting. Returns whether the memory still applies, and clears it otherwise. */
  async greet(): Promise<boolean> {
    const { stamp, hasRound } = await this.#channel.receive<Greeting>();
    const { sender, answered } = this.#memory;
    const isKnown = stamp?.sender === sender && stamp.sequence >= answered;
    if (!isKnown) this.#memory.entries = new Map();
    this.#hasRound = hasRound;
    return isKnown;
  }

  /** Has the standby create its draft while the holder goes on. */
  prepare(): Promise<void> {
    return this.#request({ op: "prepare" });
  }

  /** Lists the draft, and keeps those remembered or just `sent` entries that match the listing. */
  async audit(sent: Listing = new Map()): Promise<void> {
    const found = await this.#list();
    const expected: Listing = new Map();
    for (const listing of [this.#memory.entries, sent]) {
      await visit(listing.values(), (entry) => expected.set(entry.path, entry));
    }
    const foundGroup = await linkGroups(found);
    const expectedGroup = await linkGroups(expected);
    await visit(found.values(), (actual) => {
      const entry = expected.get(actual.path);
      const isConfirmed = entry?.attributes === actual.attributes &&
        expectedGroup(entry) === foundGroup(actual);
      // A file that proved wrong keeps only its type, so that it is resent and not checksummed.
      const attributes = entry?.isSettled ? typeOf(actual) : actual.attributes;
      found.set(
        actual.path,
        isConfirmed
          ? entry
          : { ...actual, attributes, version: "", isLinked: false, isSettled: false },
      );
    });
    this.#memory.entries = found;
  }

  /** Sends files that programs may change or delete meanwhile. An audit shows what has arrived. */
  async sendLive(
    plan: Plan,
    flags: readonly string[] = replaceFlags(this.#sandbox),
  ): Promise<void> {
    await this.#update(plan, LIVE, [...flags, "--ignore-missing-args"], [0, VANISHED]);
    await this.audit(plan.sent);
  }

  /** Sends files from a directory that nothing writes. */
  async sendStill(plan: Plan, from: string): Promise<void> {
    await this.#update(plan, from, replaceFlags(this.#sandbox), [0]);
    await visit(plan.sent.values(), (entry) => this.#memory.entries.set(entry.path, entry));
  }

  /** Throws unless the standby can receive that many bytes. It sends an empty update. */
  checkRoom(bytes: number): Promise<void> {
    return this.sendStill({ removed: [], sent: new Map(), bytes }, LIVE);
  }

  /** Completes the round, if the draft matches `volumes`. Without them, confirms the last one. */
  async commit(capturedAt: number, followsCrash: boolean, volumes?: Listing): Promise<void> {
    let digest = 0;
    await visit(volumes?.values() ?? [], (entry) => digest = addToDigest(digest, entry));
    await this.#request({
      op: "commit",
      capturedAt,
      followsCrash,
      digest: volumes ? digest : null,
    });
    await this.#answer();
  }

  async #list(): Promise<Listing> {
    const found: Listing = new Map();
    const split = recordSplitter();
    // The limits on a listing are doubled, since a draft may also have rsync's temporary files.
    const parse = entryParser(found, 2);
    await this.#request({ op: "list" });
    await this.#answer(async (bytes) => {
      for (const entry of split(bytes).map(parse)) found.set(entry.path, entry);
      // Chunks that were read ahead would all be parsed in one turn of the event loop.
      await setImmediate();
    });
    return found;
  }

  async #update(
    { removed, sent, bytes }: Plan,
    from: string,
    mode: readonly string[],
    accepted: readonly number[],
  ): Promise<void> {
    await visit([...removed, ...sent.keys()], (path) => this.#memory.entries.delete(path));
    if (removed.length > 0) {
      await this.#channel.sendData(encodeRecords(removed));
      await this.#request({ op: "remove" });
      await this.#answer();
    }
    const flags = [...mode];
    // `--sparse` makes rsync write in much smaller pieces, so it is used only for files with holes.
    if (sent.values().some((entry) => lengthOf(entry) > entry.bytes + FILE_COST_BYTES)) {
      flags.push("--sparse");
    }
    // Only a first round keeps partly sent files. Later, such a fragment would displace the old
    // file, which is a better basis for rsync's delta transfer.
    if (!this.#hasRound) flags.push("--partial");
    await this.#request({ op: "rsync", bytes });
    const outcomes = await runClient(this.#sandbox, this.#channel, {
      from,
      paths: sent.keys(),
      flags,
    });
    await this.#answer();
    const failed = outcomes.find(({ status }) => !accepted.includes(status));
    if (failed === undefined) return;
    const error = failure("send the files", failed);
    const isRemote = outcomes.some(({ errors }) => isReceiverError(errors));
    throw isRemote ? new ClusterError("STORE_FAILED", error.message) : error;
  }

  #request(request: Request): Promise<void> {
    const stamp = { sender: this.#memory.sender, sequence: ++this.#memory.requested };
    return this.#channel.send({ ...request, stamp });
  }

  async #answer(take?: (bytes: Uint8Array) => Promise<void>): Promise<void> {
    await this.#channel.receive(take);
    this.#memory.answered = this.#memory.requested;
  }
}
