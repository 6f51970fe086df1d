import { parseArgs, type ParseOptions } from "@std/cli/parse-args";

/** What a script takes. */
export type KnownFlags = Pick<ParseOptions, "alias" | "boolean" | "collect" | "default" | "string">;

/**
 * Reads the arguments of a script, which are flags alone.
 *
 * @returns their values by name; or, when one of the arguments is not known, what is wrong with it,
 * for a person.
 */
export function readArguments(
  args: readonly string[],
  known: KnownFlags,
): Readonly<Record<string, unknown>> | string {
  let unknown: string | undefined;
  const { _, ...flags } = parseArgs(args, {
    ...known,
    unknown: (arg) => {
      unknown ??= arg;
      return false;
    },
  });
  // What stands behind "--" is not asked about.
  unknown ??= _[0]?.toString();
  return unknown === undefined ? flags : `Unknown argument ${unknown} (--help lists what there is)`;
}
