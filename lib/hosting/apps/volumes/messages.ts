import {
  array,
  boolean,
  integer,
  matching,
  nullable,
  object,
  type RequestOf,
} from "../../../base/core/shapes/mod.ts";
import { VOLUME_SHAPES, type VOLUMES_SERVICE } from "../data_services.ts";
import { LISTED_COPIES } from "../limits.ts";
import { type Marker, markerOf } from "./rules.ts";

/** Names a volume. With `source`, it is in that directory, and not in the data directory. */
export interface VolumePlace {
  /** The application. */
  readonly app: string;
  /** The volume. */
  readonly name: string;
  /** The operator's mount. */
  readonly source?: string | undefined;
}

/** A directory that a member has for a volume. */
export interface Copy extends VolumePlace {
  /** Absent if it is `perMember`, or an operator has made it. */
  readonly marker?: Marker | undefined;
  /** Where its files are. */
  readonly directory: string;
  /** Where the files of its newest previous copy are. */
  readonly previous?: string;
  /** The copy's replication position, if its program has recorded one. */
  readonly position?: string;
  /** The disk space that it took when it was last counted. */
  readonly bytes: number | null;
  /** Whether a command or cron run of its application is in progress. */
  readonly hasCommands: boolean;
}

/** Names a previous copy of a volume. */
export interface PreviousPlace extends VolumePlace {
  /** When it was set aside, like `20260102T030405Z`; or `undated`. */
  readonly id: string;
}

/** A copy that a restore or move has set aside. */
export interface PreviousCopy
  extends PreviousPlace, Pick<Copy, "directory" | "bytes">, Pick<Marker, "hasImageUsers"> {}

/** All the volume directories that a member has. */
export interface Inventory {
  /** The copies under the volumes' own names: at most one for each volume. */
  readonly copies: readonly Copy[];
  /** The copies that have been set aside. Each volume's newest comes first. */
  readonly previous: readonly PreviousCopy[];
}

/** What the master asks of a member; with `Op`, a request for that operation. */
export type VolumeRequest<Op = string> = RequestOf<typeof VOLUMES_SERVICE> & { readonly op: Op };

const { id, marker, owner, path, place } = VOLUME_SHAPES;

const copies = array(
  object({ ...place, directory: path, bytes: nullable(integer(0)), hasCommands: boolean }, {
    source: path,
    previous: path,
    position: matching("a position", /^[ -~]{1,1024}$/),
    marker,
  }),
  2 * LISTED_COPIES,
);

const previous = object({ ...place, id, directory: path, bytes: nullable(integer(0)) }, {
  hasImageUsers: boolean,
});
const inventory = object({ copies, previous: array(previous, LISTED_COPIES) });

/** Validates the reply to `inventory`, which may come from a member that is not trusted. */
export function parseInventory(reply: unknown): Inventory {
  inventory(reply, "inventory");
  return reply as Inventory;
}

/** Validates a member's reply to `plan-conversion`. */
export function parseOwners(reply: unknown): string[] {
  array(owner, LISTED_COPIES)(reply, "owners");
  return reply as string[];
}

/** The contents of a marker file. */
export function markerText(marker: Marker): string {
  return `${JSON.stringify({ format: formatOf(marker), ...markerOf(marker) })}\n`;
}

/** Format 2 marks files of an image's users, which a reader of format 1 could not all read. */
function formatOf({ hasImageUsers }: Marker): number {
  return hasImageUsers ? 2 : 1;
}

/** Reads a marker file. One that is damaged or of another format identifies nothing. */
export function parseMarker(text: string): Marker | undefined {
  try {
    const { format, ...fields } = JSON.parse(text);
    marker(fields, "marker");
    return format === formatOf(fields) ? fields : undefined;
  } catch {
    return undefined;
  }
}
