/** Compares the integers in two `.muster-position` files, from left to right. None is lowest. */
export function isAhead(one: string | undefined, other: string | undefined): boolean {
  const ones = integersIn(one);
  const others = integersIn(other);
  const at = ones.findIndex((each, at) => each !== others[at]);
  return at >= 0 && (ones[at] as bigint) > (others[at] ?? -1n);
}

function integersIn(position = ""): bigint[] {
  return (position.match(/\d+/g) ?? []).map(BigInt);
}
