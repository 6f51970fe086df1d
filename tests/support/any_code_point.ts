import fc from "fast-check";

const FIRST_SURROGATE = 0xd800;
const SURROGATES = 0x800;
const LAST_CODE_POINT = 0x10ffff;

/**
 * Any code point but a surrogate, as the `unit` of a string. It generates the same strings as
 * fast-check's `"binary"`, which first spends a second on a map of all 1.1 million code points.
 */
export const anyCodePoint: fc.Arbitrary<string> = fc.nat(LAST_CODE_POINT - SURROGATES)
  .map(characterAt, indexOf);

function characterAt(index: number): string {
  return String.fromCodePoint(index < FIRST_SURROGATE ? index : index + SURROGATES);
}

/** The inverse of `characterAt`. fast-check needs it to try edge cases such as `__proto__`. */
function indexOf(character: unknown): number {
  const codePoint = String(character).codePointAt(0) ?? 0;
  const index = codePoint < FIRST_SURROGATE ? codePoint : codePoint - SURROGATES;
  if (characterAt(index) !== character) throw new RangeError("Expected one code point");
  return index;
}
