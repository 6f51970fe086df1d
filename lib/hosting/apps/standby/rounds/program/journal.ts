/**
 * The standby's redo log, which `Writer` keeps. A *record* is the patches of one *round* (an atomic
 * update of the standby's copy), and then a commit frame with their CRC. A round is durable once
 * its record is, so the copied files (the *tree*) are synced only now and then.
 */
import { crc32 } from "node:zlib";
import { OpenFile, remove, withSource } from "./libc.ts";
import { JOURNAL_BYTES, PIECE_BYTES } from "./limits.ts";
import { encodeHead, type Frame, frameSplitter, type Patch } from "./messages.ts";

/** Their names start with a dot, so that `sweep` in `../draft.ts` leaves them alone. */
const [CURRENT, PREVIOUS] = [".journal", ".journal-previous"];

/** Each frame but a commit has a piece of the stream of patches as its data. */
type Entry = { readonly crc?: number; readonly round?: unknown };

/** Takes a patch. */
export type Apply = (frame: Frame<Patch>) => Promise<void> | void;

/** Syncs the file system of the working directory, or with `false` only that directory. */
export async function syncStore(isWholeDisk = true): Promise<void> {
  using directory = OpenFile.read(".");
  await directory?.sync(isWholeDisk);
}

/** Applies all complete records again, and returns what the last one says of its round. */
export async function replay(apply: Apply): Promise<unknown> {
  let last: unknown;
  for (const name of [PREVIOUS, CURRENT]) {
    using file = OpenFile.read(name);
    if (file === undefined) continue;
    // After a crash of the process, a power cut could still take a record that is half applied.
    await file.sync();
    const { end, round = last } = findLastCommit(file);
    await applyRange(file, 0, end, apply);
    last = round;
  }
  return last;
}

/** A new, empty journal. */
export class Journal implements Disposable {
  #file: OpenFile;
  /** Where the open record begins and ends. */
  #start = 0;
  #end = 0;
  #crc = 0;
  /** Pending while the previous file still has records that the tree may lack. */
  #retiring: Promise<void> | undefined;

  constructor() {
    for (const name of [PREVIOUS, CURRENT]) remove(name);
    this.#file = OpenFile.write(CURRENT);
  }

  /** Adds a piece of the stream of patches to the open record. */
  append(bytes: Uint8Array): void {
    this.#crc = crc32(bytes, this.#crc);
    this.#write(encodeHead({}, bytes.length));
    this.#write(bytes);
  }

  /** Applies the open record. */
  applyOpen(apply: Apply): Promise<void> {
    return applyRange(this.#file, this.#start, this.#end, apply);
  }

  /** Makes the open record durable, and then applies it. */
  async commit(round: unknown, apply: Apply): Promise<void> {
    await this.#seal(round);
    await this.applyOpen(apply);
    this.#start = this.#end;
    if (this.#end > JOURNAL_BYTES && this.#retiring === undefined) await this.#rotate(round);
  }

  /** Waits for its work in the background. */
  async idle(): Promise<void> {
    await this.#retiring;
  }

  [Symbol.dispose](): void {
    this.#file[Symbol.dispose]();
  }

  #write(frame: Uint8Array): void {
    this.#file.writeAt(this.#end, frame);
    this.#end += frame.length;
  }

  #seal(round: unknown): Promise<void> {
    this.#write(encodeHead({ crc: this.#crc, round } satisfies Entry, 0));
    this.#crc = 0;
    return this.#file.sync();
  }

  /** Starts a new file, so that no round waits while the tree is synced. A failure is fatal. */
  async #rotate(round: unknown): Promise<void> {
    withSource("rename", CURRENT, PREVIOUS);
    this.#file[Symbol.dispose]();
    this.#file = OpenFile.write(CURRENT);
    this.#start = this.#end = 0;
    await Promise.all([this.#seal(round), syncStore(false)]);
    this.#retiring = syncStore().then(() => {
      remove(PREVIOUS);
      this.#retiring = undefined;
    });
  }
}

function* entriesOf(file: OpenFile, start: number, end: number): Generator<Frame<Entry>> {
  const split = frameSplitter<Entry>();
  for (let at = start; at < end; at += PIECE_BYTES) {
    yield* split(file.readAt(at, new Uint8Array(Math.min(PIECE_BYTES, end - at))));
  }
}

/** A power cut can leave anything after the last record that was synced. */
function findLastCommit(file: OpenFile): { end: number; round?: unknown } {
  let last: ReturnType<typeof findLastCommit> = { end: 0 };
  let at = 0;
  let crc = 0;
  try {
    for (const { message, data, bytes } of entriesOf(file, 0, file.status().size)) {
      at += bytes;
      if (data.length > 0) crc = crc32(data, crc);
      else if (message?.crc !== crc) break;
      else [last, crc] = [{ end: at, round: message.round }, 0];
    }
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  return last;
}

async function applyRange(file: OpenFile, start: number, end: number, apply: Apply): Promise<void> {
  const split = frameSplitter<Patch>();
  for (const { data } of entriesOf(file, start, end)) {
    for (const patch of split(data)) await apply(patch);
  }
}
