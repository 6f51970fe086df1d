/** Encodes the parts of a tar archive, with which a checked image layer is passed on to `tar`. */
import { Buffer } from "node:buffer";
import { Header, type HeaderData } from "npm:tar@8.2.9/core";
import { BLOCK, padded, type TarHeader } from "./tar_reader.ts";

/** A name that `Header` writes unchanged. It would encode others as UTF-8, or split them. */
const SHORT_NAME = /^\p{ASCII}{0,99}$/u;
const TYPES = {
  file: "File",
  hardlink: "Link",
  symlink: "SymbolicLink",
  character: "CharacterDevice",
  block: "BlockDevice",
  directory: "Directory",
  fifo: "FIFO",
} as const;

/** A header to write. Devices get the number 0:0, which overlayfs reads as a deleted file. */
export interface WrittenHeader extends TarHeader {
  /** Its extended attributes. */
  readonly attributes?: Readonly<Record<string, string>>;
}

/** Encodes a header, after the extended headers that it needs. */
export function encodeHeader(header: WrittenHeader): Uint8Array {
  const { path, link, kind, size, mode, uid, gid, modifiedAt, attributes = {} } = header;
  const blocks: Uint8Array[] = [];
  function extend(type: NonNullable<HeaderData["type"]>, text: string): void {
    const body = Buffer.from(text, "latin1");
    blocks.push(encodeBlock({ path: "-", type, size: body.length }), body, padding(body.length));
  }
  function shorten(name: string, type: NonNullable<HeaderData["type"]>): string {
    if (SHORT_NAME.test(name)) return name;
    extend(type, `${name}\0`);
    return "-";
  }
  const names = {
    path: shorten(path, "NextFileHasLongPath"),
    linkpath: shorten(link, "NextFileHasLongLinkpath"),
  };
  const records = Object.entries(attributes)
    .map(([name, value]) => paxRecord(`SCHILY.xattr.${name}`, value));
  if (records.length > 0) extend("ExtendedHeader", records.join(""));
  const mtime = new Date(modifiedAt * 1_000);
  blocks.push(encodeBlock({ ...names, type: TYPES[kind], size, mode, uid, gid, mtime }));
  return Buffer.concat(blocks);
}

/** The zeros that pad contents of `size` bytes to a whole block. */
export function padding(size: number): Uint8Array {
  return new Uint8Array(padded(size) - size);
}

/** The two zero blocks that end an archive. */
export function endMarker(): Uint8Array {
  return new Uint8Array(2 * BLOCK);
}

/** Encodes `LENGTH KEY=VALUE\n`. The length includes its own digits, so it takes two passes. */
function paxRecord(key: string, value: string): string {
  const rest = ` ${key}=${value}\n`;
  const estimate = rest.length + String(rest.length).length;
  return `${rest.length + String(estimate).length}${rest}`;
}

function encodeBlock(data: HeaderData): Uint8Array {
  const block = new Uint8Array(BLOCK);
  new Header({ mode: 0, uid: 0, gid: 0, mtime: new Date(0), ...data }).encode(block);
  return block;
}
