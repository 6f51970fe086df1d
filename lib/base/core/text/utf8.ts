/** The high bit of each of four bytes. */
const HIGH_BITS = 0x80808080;

/**
 * The length of the string that UTF-8 would decode to, without building it; `undefined` if it is
 * invalid. See table 3-7 of the Unicode Standard, "Well-Formed UTF-8 Byte Sequences".
 */
export function decodedLength(bytes: Uint8Array): number | undefined {
  const end = bytes.length;
  const view = new DataView(bytes.buffer, bytes.byteOffset, end);
  let length = end;
  for (let at = 0; at < end;) {
    if (at + 8 <= end && ((view.getInt32(at) | view.getInt32(at + 4)) & HIGH_BITS) === 0) {
      at += 8;
      continue;
    }
    while (at < end && (bytes[at] as number) < 0x80) at++;
    while (at < end && (bytes[at] as number) >= 0x80) {
      const size = sequenceBytes(bytes, at);
      if (size === 0) return undefined;
      // Four bytes become a surrogate pair.
      length -= size === 4 ? 2 : size - 1;
      at += size;
    }
  }
  return length;
}

/** The size of the non-ASCII character at an offset; 0 if it is invalid. */
function sequenceBytes(bytes: Uint8Array, at: number): number {
  const first = bytes[at] as number;
  const size = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  if (first < 0xc2 || first > 0xf4 || at + size > bytes.length) return 0;
  // These bounds exclude overlong forms, surrogates, and code points above U+10FFFF.
  const lowest = first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80;
  const highest = first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf;
  const second = bytes[at + 1] as number;
  if (second < lowest || second > highest) return 0;
  for (let next = at + 2; next < at + size; next++) {
    if (((bytes[next] as number) & 0xc0) !== 0x80) return 0;
  }
  return size;
}
