import {
  array,
  boolean,
  integer,
  matching,
  nullable,
  object,
  oneOf,
  tagged,
} from "../../../base/core/shapes/mod.ts";
import type { Conversion } from "../records.ts";
import { VOLUMES_SERVICE } from "../sync.ts";
import { LISTED_COPIES, VOLUME_CALL_MS } from "./limits.ts";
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

/** Asks for the copies in the data directory, and for those of `sources` that exist. */
export interface ListRequest {
  /** It returns an `Inventory`. */
  readonly op: "inventory";
  /** The mounts to look at. */
  readonly sources: readonly VolumePlace[];
  /** How long to wait for them, and for sizes. */
  readonly waitMs: number;
  /** Whether to count the sizes now. */
  readonly counts: boolean;
}

/**
 * What the master asks of a member. `create` makes an empty copy, `adopt` marks an existing
 * directory, and `send` and `receive` are the two streams of a move. In a `Replacement`, `release`
 * waits for the programs to stop, and `replace` answers whether the copy is now in place: with
 * `"image"` instead of `true` if that copy has an image's users.
 * A conversion has the stream `convert` instead of `release`: it also makes the copy, and sends a
 * chunk for each piece. Before that, `plan-conversion` checks that there is room for `bytes`, and
 * is answered with the `UID:GID` that each of the volume's programs gets as its one user.
 * `renew` is `create` for one of several `copies`, and sets an earlier directory aside.
 * `setup` is answered with a `SetupState`, and `has-rounds` with whether a standby's files are
 * left.
 */
export type VolumeRequest =
  | ListRequest
  | VolumePlace & {
    readonly op: "create" | "renew" | "adopt" | "send" | "receive" | "release";
    readonly marker: Marker;
  }
  | VolumePlace & { readonly op: "replace"; readonly marker: Marker; readonly copy: string }
  | VolumePlace & ConvertFields
  | VolumePlace & { readonly op: "plan-conversion"; readonly bytes: number }
  | VolumePlace & { readonly op: "setup" }
  | { readonly op: "has-rounds"; readonly app: string }
  | VolumePlace & { readonly op: "delete-previous"; readonly id: string }
  | VolumePlace & { readonly op: "delete"; readonly marker?: Marker | undefined };

/** Asks for the converted copy of a `Replacement`. */
export interface ConvertFields extends Conversion {
  /** See `VolumeRequest`. */
  readonly op: "convert";
  /** As in `release`. */
  readonly marker: Marker;
  /** The id of the copy. */
  readonly copy: string;
}

const name = matching("a name", /^[a-z0-9][a-z0-9_-]{0,62}$/);
const path = matching("a path", /^[^\0]{1,4096}$/);
const id = matching("an id", /^[\w-]{1,64}$/);
const marker = object({ id, epoch: integer(0, 2 ** 48) }, { hasImageUsers: boolean });
const owner = matching("UID:GID", /^\d{1,10}:\d{1,10}$/);
const place = { app: name, name };

const listing = object({
  sources: array(object({ ...place, source: path }), LISTED_COPIES),
  waitMs: integer(0, VOLUME_CALL_MS),
  counts: boolean,
});

const request = tagged("op", {
  inventory: listing,
  create: object({ ...place, marker }),
  renew: object({ ...place, marker }),
  adopt: object({ ...place, marker }, { source: path }),
  send: object({ ...place, marker }),
  receive: object({ ...place, marker }),
  release: object({ ...place, marker }),
  replace: object({ ...place, marker, copy: id }),
  convert: object({ ...place, marker, copy: id, users: oneOf("image", "one"), owner }),
  "plan-conversion": object({ ...place, bytes: integer(0) }),
  setup: object(place),
  "has-rounds": object({ app: name }),
  "delete-previous": object({ ...place, id }),
  delete: object(place, { marker }),
});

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

/** Validates a request, or throws `BAD_REQUEST`. */
export function parseVolumeRequest(body: unknown): VolumeRequest {
  request(body, VOLUMES_SERVICE);
  return body as VolumeRequest;
}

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
