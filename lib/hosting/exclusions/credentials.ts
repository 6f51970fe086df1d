/** Recognizes what would let a reader into a cluster, whatever its file is called. */
import { Buffer } from "node:buffer";
import { tryParseObject } from "../../base/core/mod.ts";
import { HEAD_BYTES, TOKEN_BYTES } from "./limits.ts";
import type { ProjectDisk } from "./project_disk.ts";

const TOKEN = /muster-1-[0-9a-f]{64}-[vjac][0-9a-f]{10}-[0-9a-f]{40}/;
/** How a token starts in UTF-8, and in the UTF-16 that PowerShell's `>` writes. */
const TOKEN_START = new RegExp(`muster-1-|${[..."muster-1-"].join("\0")}\0`);
/** The start of an SQLite database, or of its write-ahead log. */
const SQLITE = /^(?:SQLite format 3|7\x7f.[\x82\x83])/s;
/** A node's database holds its private key, and on a voter the CA's. */
const NODE_TABLE = "first INTEGER PRIMARY KEY, last INTEGER NOT NULL, entries TEXT NOT NULL";

/** What a file is, or `embedded` for one that has a token among other contents. */
export type Credential = "token" | "logins" | "database" | "embedded";

/** Whether a directory is a node's, which holds its keys and copies of earlier releases. */
export function isDataDirectory(files: Pick<ProjectDisk, "info">, path: string): boolean {
  return files.info(`${path}/muster.record`) !== undefined;
}

/** Searches a file's contents, piece by piece. */
export class CredentialSearch {
  #head: Buffer = Buffer.alloc(0);
  #tail: Buffer = Buffer.alloc(0);
  #hasToken = false;

  /** Takes the next piece, which may then be reused. */
  add(piece: Uint8Array): this {
    const bytes = Buffer.concat([this.#tail, piece]);
    this.#tail = bytes.subarray(-TOKEN_BYTES);
    if (this.#head.length === 0) this.#head = bytes.subarray(0, HEAD_BYTES);
    this.#hasToken ||= TOKEN_START.test(bytes.toString("latin1")) && TOKEN.test(asciiIn(bytes));
    return this;
  }

  /** What the pieces so far are, if they hold a credential. */
  get found(): Credential | undefined {
    const head = this.#head;
    if (SQLITE.test(head.toString("latin1", 0, 16)) && head.includes(NODE_TABLE)) return "database";
    if (!this.#hasToken) return undefined;
    const text = asciiIn(head).trim();
    if (TOKEN.exec(text)?.[0] === text) return "token";
    return tryParseObject(text)?.["contexts"] === undefined ? "embedded" : "logins";
  }
}

/** Without NULs and a byte order mark, ASCII reads the same in UTF-8 and UTF-16. */
function asciiIn(bytes: Buffer): string {
  return bytes.toString("latin1").replace(/[\0\x80-\xff]+/g, "");
}
