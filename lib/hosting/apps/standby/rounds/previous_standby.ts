/**
 * Sends one *round* (an update of its copy of the volumes) to a standby that runs 0.8.0. That takes
 * no *patches* (changed blocks), so rsync sends the files that those name, into a *draft* of its
 * next copy. Only a rolling upgrade needs this file and `previous_holder.ts`.
 */
import { ClusterError, type Json } from "../../../../base/core/mod.ts";
import type { Channel, Commit } from "./channel.ts";
import { parseEntry } from "./listing.ts";
import { addToDigest, type Stamp } from "./previous_holder.ts";
import { frameSplitter, type Patch } from "./program/mod.ts";
import type { RemoteCopy } from "./remote_copy.ts";
import { attributeFlags, CLIENT, compare, type Comparison, relay, VANISHED } from "./rsync.ts";
import { encodeRecords, failure, recordSplitter, type Sandbox } from "./shell.ts";

/** Where the holder's sandboxes have the volumes, read-only. */
export const LIVE = "/run/volumes";
/** Reads $1 bytes of paths before it runs rsync. */
const CLIENT_WITH_PATHS = `head -c "$1" >/tmp/paths && shift || exit\n${CLIENT}`;
/** It never writes in place, because a file may be a hard link to one in the complete round. */
const REPLACE = ["--ignore-times", "--sparse", "--force", "--ignore-missing-args", "--from0"];

/** The stamp of each request is the round's number, so the greeting names the last round. */
export class RsyncCopy implements RemoteCopy {
  readonly #channel: Channel;
  readonly #sandbox: Sandbox;
  readonly #stamp: Stamp;
  readonly #split = frameSplitter<Patch>();
  readonly #removed = new Set<string>();
  readonly #sent = new Set<string>();
  #hasDraft = false;

  constructor(channel: Channel, sandbox: Sandbox, sender: string, sequence: number) {
    this.#channel = channel;
    this.#sandbox = sandbox;
    this.#stamp = { sender, sequence };
  }

  async compare(comparison: Comparison): Promise<void> {
    await this.#request({ op: "rsync", bytes: 0 });
    await compare(this.#sandbox, this.#channel, comparison);
    await this.#channel.receive();
  }

  takePatches(bytes: Uint8Array): void {
    for (const { message: { op, path } } of this.#split(bytes)) {
      // rsync would set the attributes of these in place, on an inode of the complete round.
      if (op === "remove" || op === "symlink" || op === "fifo") this.#removed.add(path);
      if (op === "attributes" || op === "link") this.#sent.add(path);
    }
  }

  hashes(): Promise<null> {
    return Promise.resolve(null);
  }

  async transfer(): Promise<boolean> {
    if (this.#sent.size === 0) return false;
    if (this.#removed.size > 0) {
      await this.#channel.sendData(encodeRecords(this.#removed));
      await this.#request({ op: "remove" });
      await this.#channel.receive();
    }
    const input = encodeRecords(this.#sent);
    this.#removed.clear();
    this.#sent.clear();
    const flags = [...REPLACE, ...attributeFlags(this.#sandbox), "--files-from=/tmp/paths"];
    const args = [String(input.length), LIVE, ...flags, ".", "standby:."];
    await this.#request({ op: "rsync", bytes: 0 });
    const outcomes = await relay(this.#sandbox, this.#channel, [CLIENT_WITH_PATHS, ...args], {
      input,
    });
    await this.#channel.receive();
    const failed = outcomes.find(({ status }) => status !== 0 && status !== VANISHED);
    if (failed) throw new ClusterError("STORE_FAILED", failure("send the files", failed).message);
    return true;
  }

  async commit({ capturedAt, followsCrash }: Commit): Promise<void> {
    let digest: number | null = null;
    if (this.#hasDraft) {
      const split = recordSplitter();
      await this.#request({ op: "list" });
      await this.#channel.receive((bytes) =>
        digest = split(bytes).map(parseEntry).reduce(addToDigest, digest ?? 0)
      );
    }
    await this.#request({ op: "commit", capturedAt, followsCrash, digest });
    await this.#channel.receive();
  }

  #request(request: Record<string, Json>): Promise<void> {
    this.#hasDraft = true;
    return this.#channel.send({ ...request, stamp: this.#stamp });
  }
}
