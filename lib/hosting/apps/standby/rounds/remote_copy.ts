/** The standby's files as the *holder* of the volumes sees and changes them, during one stream. */
import { Buffer } from "node:buffer";
import type { Channel, Commit } from "./channel.ts";
import type { BlockHashes } from "./program/mod.ts";
import { compare, type Comparison } from "./rsync.ts";
import type { Sandbox } from "./shell.ts";

/** The holder's requests. Only `compare` may be called during another call. */
export interface RemoteCopy {
  /** Finds the paths of a volume that differ. */
  compare(comparison: Comparison): Promise<void>;
  /** Sends a piece of the stream of patches. */
  takePatches(bytes: Uint8Array): Promise<void> | void;
  /** The hashes of a file's blocks, if the standby has it. */
  hashes(path: string, key: string): Promise<BlockHashes | null>;
  /**
   * Only for a standby that takes no patches: reads the files that those have named again, and
   * sends them. Returns whether there were any.
   */
  transfer?(): Promise<boolean>;
  /** Resolves once the round is durable. */
  commit(commit: Commit): Promise<void>;
}

/** Starts to send patches, once the standby is ready for them. */
export async function openRemoteCopy(channel: Channel, sandbox: Sandbox): Promise<RemoteCopy> {
  await channel.send({ op: "patches" });
  const side = channel.openSide();
  await channel.receive();
  return {
    async compare(comparison) {
      await side.send({});
      await compare(sandbox, side, comparison);
    },
    takePatches: (bytes) => channel.sendData(bytes),
    async hashes(path, key) {
      const pieces: Uint8Array[] = [];
      await channel.send({ op: "hashes", path, key });
      await channel.receive((bytes) => pieces.push(bytes));
      return JSON.parse(Buffer.concat(pieces).toString());
    },
    async commit(commit) {
      await channel.send(commit);
      await channel.receive();
    },
  };
}
