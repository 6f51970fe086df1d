/**
 * The *stage*: a directory on the holder (the member that has the volumes) for copies of changed
 * files. The programs are paused only for this local copy, and run again while it is sent.
 */
import { formatMebibytes } from "../../../../base/core/mod.ts";
import { EARLY_STAGED_BYTES } from "./limits.ts";
import { type Entry, typeOf } from "./listing.ts";
import type { Plan } from "./plan.ts";
import {
  copyCommand,
  encodeRecords,
  type Ownership,
  type Sandbox,
  Shell,
  unlockCommand,
} from "./shell.ts";

/** Where the holder's sandboxes have the volumes, read-only. */
export const LIVE = "/run/volumes";
/** The directory with the copies. They stay until the next transfer that has changes. */
export const STAGE = "stage";
/** A command that deletes the stage. */
export const CLEAR_STAGE = `rm -rf ${STAGE} || { chmod -R u+rwX ${STAGE}; rm -rf ${STAGE}; }`;
/** Compares the paths in its input with their copies. Status 255 stops xargs. */
export const COMPARE_WITH_STAGE =
  `xargs -0 sh -c 'for path do cmp -s "${LIVE}/$path" "${STAGE}/$path" || exit 255; done' sh`;

const VERSIONS = `cd ${LIVE} && xargs -0 stat -c '%i %z' -- </tmp/large`;
const CHECK_LARGE = `${VERSIONS} | cmp -s - /tmp/versions`;
const PURPOSE = "stage files on the holder";

/** Creates the stage. It has a shell of its own, to work while the volumes are listed. */
export class Stage implements AsyncDisposable {
  readonly #sandbox: Sandbox;
  readonly #shell: Shell;
  #large: string[] = [];
  #hasCopiedLarge = true;

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox;
    this.#shell = new Shell({ ...sandbox, priority: "node" });
  }

  /** Starts its sandbox before the pause, whose plan will be much like `expected`. */
  async prepare(expected: Plan): Promise<void> {
    this.#checkRoom(expected.bytes, expected.sent.size);
    this.#large = expected.sent.values().filter(isLarge).map(({ path }) => path).toArray();
    await this.#shell.run(PURPOSE, `mkdir ${STAGE}`);
  }

  /** Copies the large files that were expected, as soon as the pause has begun. */
  async copyLarge(): Promise<void> {
    if (this.#large.length === 0) return;
    const input = encodeRecords(this.#large);
    const { status } = await this.#shell.attempt(copyLargeCommand(this.#shell), { input });
    this.#hasCopiedLarge = status === 0;
  }

  /** Copies the rest of the actual plan, or all of it if the large files were not as expected. */
  async copyRest({ sent, bytes }: Plan): Promise<void> {
    const isKept = await this.#areLargeCurrent(sent);
    if (!isKept) await this.#shell.run(PURPOSE, `${CLEAR_STAGE}; mkdir ${STAGE}`);
    const copied = new Set(isKept ? this.#large : []);
    for (const path of copied) bytes -= sent.get(path)?.bytes ?? 0;
    this.#checkRoom(bytes, sent.size);
    const input = encodeRecords(sent.keys().filter((path) => !copied.has(path)));
    await this.#shell.run(PURPOSE, copyCommand(LIVE, STAGE, this.#shell), { input });
  }

  /** Does the work of `copyRest` while the files may change, and so leaves a useless stage. */
  async rehearseRest({ sent }: Plan): Promise<void> {
    const input = encodeRecords(sent.keys().filter((path) => !isLarge(sent.get(path))));
    await this.#shell.attempt(copyCommand(LIVE, STAGE, this.#shell), { input });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#shell[Symbol.asyncDispose]();
  }

  async #areLargeCurrent(sent: Plan["sent"]): Promise<boolean> {
    if (this.#large.length === 0) return true;
    if (!this.#hasCopiedLarge || !this.#large.every((path) => isLarge(sent.get(path)))) {
      return false;
    }
    // The files may have changed even in the pause: a backup keeps running, and may checkpoint an
    // SQLite database.
    return (await this.#shell.attempt(CHECK_LARGE)).status === 0;
  }

  #checkRoom(bytes: number, inodes: number): void {
    const { files, directory } = this.#sandbox;
    const hasInodes = inodes <= (files.inodeRoom?.(directory) ?? Infinity);
    if (hasInodes && bytes <= (files.room(directory) ?? Infinity)) return;
    const need = `${formatMebibytes(bytes)} of changing files`;
    throw new Error(`the holder's disk is too full to stage ${need}: free some space there`);
  }
}

/**
 * Copies large files with cp, which is faster than tar, and shares their blocks on XFS and Btrfs.
 */
function copyLargeCommand({ hasImageUsers }: Ownership): string {
  const preserved = `mode,timestamps${hasImageUsers ? ",ownership" : ""}`;
  return `cat >/tmp/large && ${VERSIONS} >/tmp/versions && xargs -0 cp -RP --parents` +
    ` --preserve=${preserved} --reflink=auto -t "$OLDPWD/${STAGE}" -- </tmp/large` +
    ` && cd "$OLDPWD" && ${unlockCommand(STAGE)}`;
}

function isLarge(entry: Entry | undefined): boolean {
  return entry !== undefined && typeOf(entry) === "f" && !entry.isLinked &&
    entry.bytes >= EARLY_STAGED_BYTES;
}
