/**
 * The messages of the subprocess that copies volumes to a standby, which its journal stores too. A
 * *round* is one atomic update of that copy, made in *passes* over the changes. A path starts with
 * a volume's name, and has one character for each byte, since it need not be UTF-8.
 */
import { Buffer } from "node:buffer";
import { SHOWN_PATH_CHARACTERS } from "./limits.ts";

/** What a copy has in common with its original, besides type and contents. */
export type Attributes = {
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** Seconds and nanoseconds. */
  readonly mtime: readonly [number, number];
};

/**
 * One change of the standby's files. Applying a sequence again gives the same result, however much
 * of it was applied before. Each patch replaces whatever is in its way.
 */
export type Patch =
  & { readonly path: string }
  & (
    | { readonly op: "remove" | "directory" | "fifo" }
    /** `block` patches follow. With `isDelta`, they are only those that differ. */
    | {
      readonly op: "file";
      readonly size: number;
      readonly isDelta: boolean;
      readonly isSparse: boolean;
    }
    | { readonly op: "block"; readonly at: number }
    /** The target of a `link` has just been sent whole. */
    | { readonly op: "symlink" | "link"; readonly target: string }
    | { readonly op: "attributes" } & Attributes
  );

/** The hash of each block of a file that is no hole, by the block's index. */
export type BlockHashes = [index: number, hash: string][];

/** A file that makes a round slow. */
export type LargeFile = { readonly path: string; readonly bytes: number };

/** The result of one pass over the changes. */
export type PassReport = {
  /** Whether the round has any patch so far. */
  readonly hasPatches: boolean;
  /** Whether its patches give the volumes as they were at one moment of this pass. */
  readonly isMoment: boolean;
  /** The time that it took, without waiting for the standby. */
  readonly readMs: number;
  /** Set if the feed has missed changes: through an `overflow`, or since it lacks `watches`. */
  readonly gap: "overflow" | "watches" | undefined;
};

/** What the program sends besides replies. */
export type ProgramEvent =
  /** Its data is a piece of a stream of patches. */
  | { readonly op: "patches" }
  /** A round is due. */
  | { readonly op: "changed" }
  | { readonly op: "reading" } & LargeFile
  /** Asks for the `BlockHashes` of the standby's file. */
  | { readonly op: "hashes"; readonly path: string; readonly key: string };

/** A message with its binary data, and the `bytes` that both take in their stream. */
export type Frame<Message> = {
  readonly message: Message;
  readonly data: Uint8Array;
  readonly bytes: number;
};

const HEAD_BYTES = 8;

/** Encodes a frame: the lengths of the message's JSON and of the data, and then both. */
export function encodeFrame(message: object, data: Uint8Array = new Uint8Array()): Uint8Array {
  return Buffer.concat([encodeHead(message, data.length), data]);
}

/** A frame without its data, for a writer that need not copy that. */
export function encodeHead(message: object, dataBytes: number): Uint8Array {
  const head = Buffer.from(" ".repeat(HEAD_BYTES) + JSON.stringify(message));
  head.writeUInt32LE(head.length - HEAD_BYTES, 0);
  head.writeUInt32LE(dataBytes, 4);
  return head;
}

/** Returns a function that splits a stream into frames. They may share memory with its input. */
export function frameSplitter<Message>(): (bytes: Uint8Array) => Generator<Frame<Message>> {
  let pieces: Uint8Array[] = [];
  let missing = HEAD_BYTES;
  return function* (bytes): Generator<Frame<Message>> {
    pieces.push(bytes);
    missing -= bytes.length;
    if (missing > 0) return;
    const { buffer, byteOffset, length } = bytes;
    let rest = pieces.length > 1 ? Buffer.concat(pieces) : Buffer.from(buffer, byteOffset, length);
    while (true) {
      const dataAt = HEAD_BYTES + (rest.length < HEAD_BYTES ? 0 : rest.readUInt32LE(0));
      const end = dataAt + (rest.length < HEAD_BYTES ? 0 : rest.readUInt32LE(4));
      pieces = rest.length > 0 ? [rest] : [];
      missing = end - rest.length;
      if (missing > 0) return;
      const message = JSON.parse(rest.toString("utf8", HEAD_BYTES, dataAt));
      yield { message, data: rest.subarray(dataAt, end), bytes: end };
      rest = rest.subarray(end);
    }
  };
}

/** The path of an entry's directory; empty for a volume itself. */
export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf("/")));
}

/** The name of the volume that a path is in. */
export function volumeOf(path: string): string {
  return path.split("/", 1)[0] as string;
}

/** A path as text for people. */
export function shownPath(path: string): string {
  const rest = path.length > SHOWN_PATH_CHARACTERS ? "…" : "";
  return Buffer.from(path.slice(0, SHOWN_PATH_CHARACTERS), "latin1").toString() + rest;
}
