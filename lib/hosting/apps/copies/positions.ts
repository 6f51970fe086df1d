/**
 * Whether one copy of a volume has later writes than another. Each argument is the content of a
 * copy's `.muster-position` file, where its program records how far replication has got. The
 * integers in them are compared from left to right, and a missing one counts as the lowest.
 */
export function isAhead(one: string | undefined, other: string | undefined): boolean {
  const left = integersIn(one);
  const right = integersIn(other);
  const differsAt = left.findIndex((each, at) => each !== right[at]);
  return differsAt >= 0 && (left[differsAt] as bigint) > (right[differsAt] ?? -1n);
}

function integersIn(position = ""): bigint[] {
  return (position.match(/\d+/g) ?? []).map(BigInt);
}
