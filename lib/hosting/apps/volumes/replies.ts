/** Validates the replies about volumes, which may come from a member that is not trusted. */
import {
  array,
  boolean,
  integer,
  matching,
  nullable,
  object,
} from "../../../base/core/shapes/mod.ts";
import { VOLUME_SHAPES } from "../data_services.ts";
import { LISTED_COPIES } from "../limits.ts";
import type { Inventory } from "../volume_inventory.ts";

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

/** Validates a member's reply to `inventory`. */
export function parseInventory(reply: unknown): Inventory {
  inventory(reply, "inventory");
  return reply as Inventory;
}

/** Validates a member's reply to `plan-conversion`. */
export function parseOwners(reply: unknown): string[] {
  array(owner, LISTED_COPIES)(reply, "owners");
  return reply as string[];
}
