/**
 * Encodes the parts of a tar archive, with which a checked image layer is passed on to `tar`. The
 * numeric offsets and lengths in this file are those of the fields of a POSIX ustar header.
 */
import { Buffer } from "node:buffer";
import { BLOCK, checksumOf, KINDS, padded, type TarHeader } from "./tar_reader.ts";

/** Bytes of the fields for a path and for a link's target. */
const NAME_FIELD = 100;

/** A header to write. Devices get the number 0:0, which overlayfs reads as a deleted file. */
export interface WrittenHeader extends TarHeader {
  /** Its extended attributes. */
  readonly attributes?: Readonly<Record<string, string>>;
}

/** Encodes a header in the pax format. */
export function encodeHeader(header: WrittenHeader): Uint8Array {
  const { path, link, kind, attributes = {} } = header;
  const records = Object.entries(attributes)
    .map(([name, value]) => paxRecord(`SCHILY.xattr.${name}`, value));
  if (path.length > NAME_FIELD) records.push(paxRecord("path", path));
  if (link.length > NAME_FIELD) records.push(paxRecord("linkpath", link));
  const block = encodeBlock(header, String(KINDS.indexOf(kind)));
  if (records.length === 0) return block;
  const extension = Buffer.from(records.join(""), "latin1");
  const size = extension.length;
  return Buffer.concat([encodeBlock({ ...header, size }, "x"), extension, padding(size), block]);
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

function encodeBlock(header: TarHeader, flag: string): Uint8Array {
  const block = Buffer.alloc(BLOCK);
  function writeNumber(value: number, offset: number, length: number): void {
    const octal = value.toString(8).padStart(length - 1, "0");
    // A number that is too large for octal is written in GNU's base 256, which starts with 0x80.
    if (octal.length < length) block.write(octal, offset);
    else block.write(`80${value.toString(16).padStart(2 * length - 2, "0")}`, offset, "hex");
  }
  block.write(header.path, 0, NAME_FIELD, "latin1");
  writeNumber(header.mode, 100, 8);
  writeNumber(header.uid, 108, 8);
  writeNumber(header.gid, 116, 8);
  writeNumber(header.size, 124, 12);
  writeNumber(header.modifiedAt, 136, 12);
  block.write(flag, 156);
  block.write(header.link, 157, NAME_FIELD, "latin1");
  block.write("ustar\x0000", 257);
  writeNumber(checksumOf(block), 148, 8);
  return block;
}
