/** Finds the files in a tar archive by its headers, without reading their contents. */
import type { Buffer } from "node:buffer";
import { posix } from "node:path";
import { unusable } from "./documents.ts";
import { ARCHIVE_ENTRIES, ARCHIVE_HEADER_BYTES } from "./limits.ts";

/** Where a file's contents are in an archive. */
export interface Extent {
  /** The position of the first byte. */
  readonly at: number;
  /** Their size. */
  readonly bytes: number;
}

/** Reads exactly that part of an archive. */
export type ReadExtent = (extent: Extent) => Promise<Buffer>;

/** Bytes of a tar header. Contents are padded to a multiple of this. */
const BLOCK = 512;
/** The values of a header's type flag that matter here. Old archives leave it empty for a file. */
const TYPE = { file: "0", oldFile: "", hardLink: "1", symlink: "2", paxHeader: "x" } as const;

/** The regular files of an archive of `size` bytes, and the links to them, by normalized path. */
export async function indexTar(read: ReadExtent, size: number): Promise<Map<string, Extent>> {
  const files = new Map<string, Extent>();
  const links = new Map<string, string>();
  // The records of a pax extended header override the fields of the entry that follows it.
  let extended = new Map<string, string>();
  for (let at = 0, count = 0; at + BLOCK <= size; count++) {
    const header = await read({ at, bytes: BLOCK });
    if (header[0] === 0) break;
    if (textAt(header, 257, 5) !== "ustar") {
      throw unusable("it is not a tar archive, or is damaged");
    }
    if (count >= ARCHIVE_ENTRIES) throw notAnImage();
    const extent = {
      at: at + BLOCK,
      bytes: Number(extended.get("size") ?? `0o0${textAt(header, 124, 12).trim()}`),
    };
    const isWhole = Number.isInteger(extent.bytes) && extent.bytes >= 0 &&
      extent.at + extent.bytes <= size;
    if (!isWhole) throw unusable("it is cut off or damaged: save it again");
    const { path, target, type } = parseEntry(header, extended);
    if (type === TYPE.file || type === TYPE.oldFile) files.set(path, extent);
    if (type === TYPE.hardLink) links.set(path, posix.normalize(target));
    if (type === TYPE.symlink) links.set(path, posix.join(path, "..", target));
    const isPax = type === TYPE.paxHeader && extent.bytes <= ARCHIVE_HEADER_BYTES;
    extended = paxRecords(isPax ? (await read(extent)).toString() : "");
    at = extent.at + Math.ceil(extent.bytes / BLOCK) * BLOCK;
  }
  // If an image has the same layer twice, `docker save` stores the second as a link to the first.
  for (const [path, target] of links) {
    const extent = files.get(target);
    if (extent !== undefined) files.set(path, extent);
  }
  return files;
}

/** The error for a tar archive that holds no container image. */
export function notAnImage(): Error {
  return unusable("it is not an image: create it with docker save, not docker export");
}

/** Reads an entry's path, link target and type flag, at their offsets in a ustar header. */
function parseEntry(
  header: Buffer,
  extended: ReadonlyMap<string, string>,
): { path: string; target: string; type: string } {
  const prefix = textAt(header, 257, 6) === "ustar" ? textAt(header, 345, 155) : "";
  return {
    path: posix.normalize(extended.get("path") ?? posix.join(prefix, textAt(header, 0, 100))),
    target: extended.get("linkpath") ?? textAt(header, 157, 100),
    type: textAt(header, 156, 1),
  };
}

function textAt(header: Buffer, at: number, bytes: number): string {
  return header.toString("utf8", at, at + bytes).replace(/\0.*/s, "");
}

function paxRecords(text: string): Map<string, string> {
  return new Map(
    text.matchAll(/^\d+ (\w+)=(.*)$/gm).map(([, name = "", value = ""]) => [name, value]),
  );
}
