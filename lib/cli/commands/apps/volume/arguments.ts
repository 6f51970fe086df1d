/** Reads the arguments that several `muster volume` commands take. */
import type { VolumeList, VolumeView } from "../../../../hosting/apps/protocol/mod.ts";
import {
  CLUSTER_FLAG,
  JSON_FLAG,
  TIMEOUT_FLAG,
  timeoutOf,
} from "../../../arguments/flag_values.ts";
import type { ParsedArguments } from "../../../arguments/flags.ts";
import type { CommandContext } from "../../../context.ts";
import { UsageError } from "../../../exit_code.ts";

/** The flags that most of them take. */
export const FLAGS = [CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG];

/** The volume that the first argument names as `APP/NAME`. */
export function volumeOf({ positionals }: ParsedArguments): { app: string; volume: string } {
  return parseVolume(positionals[0] ?? "");
}

/** Splits `APP/NAME`. */
export function parseVolume(given: string): { app: string; volume: string } {
  const [, app, volume] = given.match(/^([^/]+)\/([^/]+)$/) ?? [];
  if (app !== undefined && volume !== undefined) return { app, volume };
  throw new UsageError(`Invalid volume "${given}": expected APP/NAME, as in muster volume list`);
}

/** That volume in a list. */
export function viewIn({ volumes }: VolumeList, args: ParsedArguments): VolumeView | undefined {
  return volumes.find(({ name }) => name === volumeOf(args).volume);
}

/** The request's `copy` field, from `--copy`. */
export function copyIn(args: ParsedArguments): { copy: string } | undefined {
  const copy = args.text("copy");
  return copy === undefined ? undefined : { copy };
}

/** When `--timeout` expires. */
export function deadlineOf(args: ParsedArguments, context: CommandContext): number {
  return context.ports().clock.now() + (timeoutOf(args) ?? Infinity);
}
