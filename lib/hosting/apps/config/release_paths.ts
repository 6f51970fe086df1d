import { posix } from "node:path";
import { isWithin } from "../../../base/core/mod.ts";

/** A path as a manifest has it; `undefined` unless it names something inside the release. */
export function releasePath(given: string): string | undefined {
  const path = posix.join(given, ".");
  return /^(\.{0,2}|~)(\/|$)|[\\\p{Cc}]/u.test(path) ? undefined : path;
}

/** Like {@linkcode releasePath}, but also accepts `.` for the whole release. */
export function releasePathOrRoot(given: string): string | undefined {
  return posix.join(given, ".") === "." ? "." : releasePath(given);
}

/** Whether one of two normalized paths contains the other. */
export function overlaps(one: string, other: string): boolean {
  return isWithin(one, other) || isWithin(other, one);
}
