/** Finds the files in a tar archive by its headers, without reading their contents. */
import type { Buffer } from "node:buffer";
import { posix } from "node:path";
import type { EntryData, ParseEvent, Parser } from "npm:tar@8.2.9/core";
import { unusable } from "./documents.ts";
import { ARCHIVE_HEADER_BLOCKS, ARCHIVE_HEADER_BYTES } from "./limits.ts";

/** Where a file's contents are in an archive. */
export interface Extent {
  /** The position of the first byte. */
  readonly at: number;
  /** Their size. */
  readonly bytes: number;
}

/** Reads exactly that part of an archive. */
export type ReadExtent = (extent: Extent) => Promise<Buffer>;

/** Bytes of a tar header. */
const BLOCK = 512;

/** The regular files of an archive of `size` bytes, and the links to them, by normalized path. */
export async function indexTar(read: ReadExtent, size: number): Promise<Map<string, Extent>> {
  const files = new Map<string, Extent>();
  const links = new Map<string, string>();
  for await (const { entry, at } of entriesOf(read, size)) {
    const { type, size: bytes, linkpath = "" } = entry;
    const path = posix.normalize(entry.path);
    if (at + bytes > size) throw unusable("it is cut off or damaged: save it again");
    if (type === "File") files.set(path, { at, bytes });
    if (type === "Link") links.set(path, posix.normalize(linkpath));
    if (type === "SymbolicLink") links.set(path, posix.join(path, "..", linkpath));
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

/** Yields each entry with the position of its contents, which are skipped. */
async function* entriesOf(
  read: ReadExtent,
  size: number,
): AsyncGenerator<{ entry: EntryData; at: number }> {
  // Members load this file too, but only the CLI reads archives.
  const tar = await import("npm:tar@8.2.9/core");
  const parser = new tar.Parser({ strict: true, maxMetaEntrySize: ARCHIVE_HEADER_BYTES });
  for (let blocks = 0; parser.offset + BLOCK <= size; blocks++) {
    if (blocks >= ARCHIVE_HEADER_BLOCKS) throw notAnImage();
    parser.push(await read({ at: parser.offset, bytes: BLOCK }));
    for (let event = nextEvent(parser); event !== undefined; event = nextEvent(parser)) {
      if (event.type === "end") return;
      if (event.type !== "entry") continue;
      yield { entry: event.entry, at: parser.offset };
      if (parser.bodyRemain > 0) parser.skipBody();
    }
  }
}

function nextEvent(parser: Parser): ParseEvent | undefined {
  try {
    return parser.next();
  } catch {
    throw unusable("it is not a tar archive, or is damaged");
  }
}
