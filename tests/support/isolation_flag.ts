/**
 * A node's flags, with isolation off unless they mention it. Most tests of deploys watch their
 * programs through files and variables that a sandbox hides.
 */
export function unisolated(flags: readonly string[]): readonly string[] {
  if (flags.some((flag) => /^--(isolate|user-pool)/.test(flag))) return flags;
  return flags.flatMap((flag) => flag === "--deploys" ? [flag, "--isolate=false"] : flag);
}
