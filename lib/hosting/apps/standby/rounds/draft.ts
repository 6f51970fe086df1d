/**
 * The *draft*: the directory tree in which the standby receives its next round (a copy of the
 * volumes, sent by their *holder*). The last complete round stays untouched until the draft is
 * committed.
 */
import { formatMebibytes, sleep } from "../../../../base/core/mod.ts";
import type { Channel } from "./channel.ts";
import { FileCounts } from "./kept_round.ts";
import { ROOM_CHECK_MS } from "./limits.ts";
import { addToDigest, listCommand, parseEntry } from "./listing.ts";
import { checkRsync, runServer } from "./rsync.ts";
import { encodeRecords, type Sandbox, Shell } from "./shell.ts";

/** The file that describes the complete round. */
export const RECORD = "round.json";

const REMOVE = "xargs -0 rm -rf --";
/** Makes parents writable where tools cannot ignore modes. The next rsync restores them. */
const UNLOCK_PARENTS = "xargs -0 dirname -z -- | " +
  `xargs -0 sh -c 'find "$@" -maxdepth 0 -type d -exec chmod u+w {} +' sh`;

/** The standby's disk has no room for a draft. */
export class DiskFull extends Error {
  constructor(bytes = 0) {
    const need = bytes > 0 ? ` for ${formatMebibytes(bytes)} of changed files` : "";
    super(`the standby's disk is too full${need}: free some space there`);
  }
}

/**
 * Deletes all in the shell's directory but `RECORD` and the trees `kept`. `FileSystem.remove` would
 * not do: it may change the modes of files, which other trees and promoted volumes share.
 */
export async function sweep(shell: Shell, kept: readonly number[]): Promise<void> {
  const skip = `case $name in ${[RECORD, ...kept].join("|")}) continue; esac`;
  const unlock = `find "$name" -type d ! -perm -700 -exec chmod u+rwx {} ';'`;
  // A draft that is half deleted must not be resumed, or its missing files would be sent again.
  const rename = `mv -T "$name" deleted && name=deleted`;
  const remove = `rm -rf "$name" || { ${unlock}; rm -rf "$name"; }`;
  await shell.attempt(`for name in *; do ${skip}; ${rename}; ${remove}; done`);
}

/**
 * A tree that starts as hard links to the complete round, so its files are only ever replaced or
 * deleted. It outlasts a failed round, and the next one goes on with it.
 */
export class Draft implements AsyncDisposable {
  /** The name of its directory: one more than that of the complete round. */
  readonly tree: number;
  readonly #sandbox: Sandbox;
  readonly #channel: Channel;
  readonly #shell: Shell;
  #isPrepared = false;

  constructor(sandbox: Sandbox, channel: Channel, tree: number) {
    this.tree = tree;
    this.#sandbox = sandbox;
    this.#channel = channel;
    this.#shell = new Shell(sandbox);
  }

  /** Creates it, unless it exists. */
  async prepare(): Promise<void> {
    if (this.#isPrepared) return;
    this.#isPrepared = true;
    const { tree } = this;
    await checkRsync(this.#shell, "standby");
    await sweep(this.#shell, [tree - 1, tree]);
    if (!this.#hasRoom(0)) throw new DiskFull();
    // What cannot be linked is missing from the listing, and so is sent again.
    const link = `cp -alT ${tree - 1} linking 2>/dev/null`;
    const create = `${link}; mkdir -p linking && mv -T linking ${tree}`;
    // On a read-only disk, this fails before the holder pauses its programs.
    const resume = `if [ -d ${tree} ]; then touch ${tree}; else ${create}; fi`;
    await this.#shell.run("begin a round on the standby", resume);
  }

  /** Sends its listing. */
  list(): Promise<void> {
    return this.#shell.run("list the standby's files", listCommand(this.tree, this.#shell), {
      output: (records) => this.#channel.sendData(encodeRecords(records)),
    });
  }

  /** Deletes NUL-terminated paths. */
  async remove(input: readonly Uint8Array[]): Promise<void> {
    await using shell = new Shell(this.#confined());
    if ((await shell.attempt(REMOVE, { input })).status === 0) return;
    await shell.attempt(UNLOCK_PARENTS, { input });
    await shell.run("delete files on the standby", REMOVE, { input });
  }

  /** Runs rsync for about that many bytes, and stops it before it fills the disk. */
  async receiveFiles(bytes: number): Promise<void> {
    if (!this.#hasRoom(bytes)) throw new DiskFull(bytes);
    const done = new AbortController();
    const watch = async () => {
      while (!done.signal.aborted) {
        if (!this.#hasRoom(0)) this.#channel.fail(new DiskFull(bytes));
        await sleep(this.#sandbox.ports.clock, ROOM_CHECK_MS, done.signal);
      }
    };
    const [outcomes] = await Promise.all([
      runServer(this.#confined(), this.#channel).finally(() => done.abort()),
      watch(),
    ]);
    if (outcomes.some(({ errors }) => isOutOfSpace(errors))) throw new DiskFull(bytes);
  }

  /** Makes it durable, and throws unless its listing has the holder's digest. */
  async seal(expected: number): Promise<FileCounts> {
    const counts = new FileCounts();
    let digest = 0;
    await this.#shell.run(
      "sync the standby's files",
      `sync -f . & ${listCommand(this.tree, this.#shell)} && wait $!`,
      {
        output(records) {
          for (const entry of records.map(parseEntry)) {
            digest = addToDigest(digest, entry);
            counts.add(entry);
          }
        },
      },
    );
    if (digest !== expected) {
      throw new Error(
        "the standby's files differ from those that were sent: the next round repairs them",
      );
    }
    return counts;
  }

  /** Deletes the round that it has replaced. */
  removePrevious(): Promise<void> {
    return sweep(this.#shell, [this.tree]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#shell[Symbol.asyncDispose]();
  }

  /** A sandbox with only the draft, so that no symbolic link can lead to the complete round. */
  #confined(): Sandbox {
    return { ...this.#sandbox, directory: `${this.#sandbox.directory}/${this.tree}` };
  }

  #hasRoom(bytes: number): boolean {
    const { files, directory } = this.#sandbox;
    return bytes <= (files.room(directory) ?? Infinity) && (files.inodeRoom?.(directory) ?? 0) >= 0;
  }
}

/** Whether a tool's or the system's error is that of a full disk. */
export function isOutOfSpace(errors: string): boolean {
  return /No space left on device|quota exceeded/i.test(errors);
}
