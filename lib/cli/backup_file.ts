import { crc32 } from "node:zlib";
import { ClusterError, isJsonObject, type Json, type JsonObject } from "../core/mod.ts";

const FORMAT = 1;

/**
 * Marks a secured backup. Release 9ed6436e would restore one as an open cluster, but it refuses
 * this empty section, which it does not know. A higher format would shut out be12f763 too.
 */
const SECURED_MARK: Json = { type: "policies", items: [] };

/**
 * A backup as lines of JSON: `{type: "muster-backup", format, …}`, then `{part, checksum, chunk}`
 * for each chunk, then `{type: "end", parts, checksum}`. A checksum is the CRC-32 of the chunk's
 * JSON, the last one that of all chunks' JSON in a row.
 */
export class BackupWriter {
  #parts = 0;
  #checksum = 0;
  #isSecured = false;

  /** The first line. */
  header(about: JsonObject): string {
    this.#isSecured = about["secured"] === true;
    return line({ type: "muster-backup", format: FORMAT, ...about });
  }

  /** The line of the next chunk. */
  chunk(chunk: Json): string {
    const text = JSON.stringify(chunk);
    this.#checksum = crc32(text, this.#checksum);
    const own = line({ part: this.#parts++, checksum: crc32(text), chunk });
    return this.#isSecured && this.#parts === 1 ? own + this.chunk(SECURED_MARK) : own;
  }

  /** The last line. */
  end(): string {
    return line({ type: "end", parts: this.#parts, checksum: this.#checksum });
  }
}

/** What a backup holds. */
export interface BackupContents {
  /** What its first line says of it: `time`, `node`, `term`, … */
  readonly about: JsonObject;
  /** The state, in order. */
  readonly chunks: Json[];
}

/**
 * Reads a backup.
 *
 * @param told how many of its lines are read, and of how many.
 * @throws {ClusterError} `BAD_MESSAGE` when it is not one, not whole, or not as written.
 */
export function readBackup(
  text: string,
  told: (read: number, all: number) => void = () => {},
): BackupContents {
  const texts = text.split("\n").filter((each) => each !== "");
  const lines = texts.map((line, at) => {
    told(at, texts.length);
    return parse(line, at);
  });
  const [header, ...rest] = lines;
  if (header?.["type"] !== "muster-backup") throw malformed("it does not begin as one");
  if (header["format"] !== FORMAT) {
    throw malformed(`its format is ${header["format"]}, and this version reads ${FORMAT}`);
  }
  const end = rest.pop();
  if (end?.["type"] !== "end" || end["parts"] !== rest.length) {
    throw malformed("its end is missing: it was cut short");
  }
  let checksum = 0;
  const chunks = rest.map(({ part, checksum: own, chunk }, at) => {
    const json = JSON.stringify(chunk) ?? "";
    checksum = crc32(json, checksum);
    if (part !== at || own !== crc32(json)) throw malformed(`part ${at} is not as written`);
    return chunk as Json;
  });
  if (end["checksum"] !== checksum) throw malformed("it is not as written");
  return { about: header, chunks };
}

function line(value: JsonObject): string {
  return JSON.stringify(value) + "\n";
}

function parse(text: string, at: number): JsonObject {
  try {
    const value = JSON.parse(text);
    if (isJsonObject(value)) return value;
  } catch {
    // Said below.
  }
  throw malformed(`line ${at + 1} is not a JSON object`);
}

function malformed(what: string): ClusterError {
  return new ClusterError("BAD_MESSAGE", `This is not a backup that can be restored: ${what}`);
}
