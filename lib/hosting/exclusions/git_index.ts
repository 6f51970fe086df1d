import { Buffer } from "node:buffer";

/** Bytes of an entry before its hash: times, device, inode, mode, owners and size. */
const STAT_BYTES = 40;
const HAS_MORE_FLAGS = 0x4000;

/**
 * The paths in a repository's index, in versions 2 to 4 of gitformat-index(5), and the directories
 * above them. Of a damaged index it returns what is readable, so the rest counts as not tracked.
 */
export function trackedPaths(bytes: Uint8Array, hashBytes: number): Set<string> {
  const index = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const paths = new Set<string>();
  if (index.length < 12 || index.toString("latin1", 0, 4) !== "DIRC") return paths;
  const isCompressed = index.readUInt32BE(4) === 4;
  let name = Buffer.alloc(0);
  let start = 12;
  for (let left = index.readUInt32BE(8); left > 0; left--) {
    let at = start + STAT_BYTES + hashBytes;
    if (at + 2 > index.length) break;
    at += (index.readUInt16BE(at) & HAS_MORE_FLAGS) === 0 ? 2 : 4;
    // Version 4 says how many bytes to drop from the previous name, and stores only the new end.
    let dropped = isCompressed ? -1 : name.length;
    for (let hasMore = isCompressed; hasMore; at++) {
      const byte = index[at] ?? 0;
      dropped = (dropped + 1) * 128 + byte % 128;
      hasMore = byte >= 128;
    }
    const end = index.indexOf(0, at);
    if (end < 0 || dropped > name.length) break;
    name = Buffer.concat([name.subarray(0, name.length - dropped), index.subarray(at, end)]);
    start = isCompressed ? end + 1 : start + (Math.floor((end - start) / 8) + 1) * 8;
    let path = name.toString().normalize();
    while (path !== "" && !paths.has(path)) {
      paths.add(path);
      path = path.slice(0, Math.max(0, path.lastIndexOf("/")));
    }
  }
  return paths;
}
