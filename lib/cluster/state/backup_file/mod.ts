/**
 * The file format of a backup of the state.
 *
 * @module
 */
import { crc32 } from "node:zlib";
import {
  ClusterError,
  encodeJson,
  isInteger,
  type Json,
  type JsonObject,
  LATEST_FORMAT,
  tryParseObject,
} from "../../../base/core/mod.ts";

/**
 * Writes a backup as JSON lines: `{type: "muster-backup", format, …}`, `{part, checksum, chunk}`
 * for each chunk, then `{type: "end", parts, checksum}`. A checksum is the CRC-32 of the chunk's
 * JSON; the final one covers all chunks concatenated.
 */
export class BackupWriter {
  #parts = 0;
  #checksum = 0;

  /** The first line. */
  header(about: JsonObject): string {
    return line({ type: "muster-backup", format: LATEST_FORMAT, ...about });
  }

  /** The line for the next chunk. */
  chunk(chunk: Json): string {
    const text = encodeJson(chunk);
    this.#checksum = crc32(text, this.#checksum);
    return `{"part":${this.#parts++},"checksum":${crc32(text)},"chunk":${text}}\n`;
  }

  /** The last line. */
  end(): string {
    return line({ type: "end", parts: this.#parts, checksum: this.#checksum });
  }
}

/** Checks a backup line by line, so that it may be larger than memory. */
export class BackupReader {
  #about: JsonObject | undefined;
  #lines = 0;
  #parts = 0;
  #checksum = 0;
  #hasEnded = false;

  /** Returns the line's chunk, if it has one. Throws `BAD_MESSAGE` if corrupt or out of order. */
  read(text: string): Json | undefined {
    const fields = parse(text, this.#lines++);
    const { type, format, part, parts, checksum, chunk } = fields;
    if (this.#hasEnded) throw malformed("it continues after its end");
    if (this.#about === undefined) {
      if (type !== "muster-backup") throw malformed("it has no backup header");
      if (!isInteger(format, 1, LATEST_FORMAT)) {
        throw malformed(`its format is ${format}, and this version reads ${LATEST_FORMAT}`);
      }
      this.#about = fields;
      return undefined;
    }
    if (type === "end") {
      if (parts !== this.#parts) throw malformed("parts are missing: it is truncated");
      if (checksum !== this.#checksum) throw malformed("it is corrupt");
      this.#hasEnded = true;
      return undefined;
    }
    const json = JSON.stringify(chunk) ?? "";
    if (part !== this.#parts || checksum !== crc32(json)) {
      throw malformed(`part ${this.#parts} is corrupt`);
    }
    this.#checksum = crc32(json, this.#checksum);
    this.#parts++;
    return chunk as Json;
  }

  /** The first line. Throws `BAD_MESSAGE` if there has been none. */
  get header(): JsonObject {
    if (this.#about === undefined) throw malformed("it has no backup header");
    return this.#about;
  }

  /** Ends the input and returns the header. Throws `BAD_MESSAGE` if the backup is incomplete. */
  finish(): JsonObject {
    const { header } = this;
    if (!this.#hasEnded) throw malformed("it is truncated");
    return header;
  }
}

function line(value: JsonObject): string {
  return JSON.stringify(value) + "\n";
}

function parse(text: string, at: number): JsonObject {
  const value = tryParseObject(text);
  if (value !== undefined) return value;
  throw malformed(`line ${at + 1} is not a JSON object`);
}

function malformed(what: string): ClusterError {
  return new ClusterError("BAD_MESSAGE", `Cannot restore this backup: ${what}`);
}
