/** The streams of `muster volume compare`. The *holder* is the member with the live volume. */
import { type NodeId, shellWord } from "../../../base/core/mod.ts";
import {
  array,
  boolean,
  matching,
  object,
  oneOf,
  reply,
  type Shape,
  singleService,
  string,
} from "../../../base/core/shapes/mod.ts";
import { COMPARED_PATHS } from "./limits.ts";

/** A file or symbolic link of another copy, which the live volume lacks or has in another form. */
export interface Difference {
  /**
   * Only a `missing` one is fetched. `differs`: in type, size or time. `empty`: it has no contents.
   * `database`: it is part of one. `blocked`: the volume has a file or link in place of its
   * directory.
   */
  readonly state: "missing" | "differs" | "empty" | "database" | "blocked";
  /** Relative to the volume. */
  readonly path: string;
  /** Its size in the other copy. */
  readonly bytes: number;
}

/** A clause with the command for a copy. An old copy has no `id`. */
export function compareAdvice(volume: string, member: string, id?: string): string {
  const copy = id === undefined ? "" : ` --copy ${id}`;
  return `muster volume compare ${volume} --node ${shellWord(member)}${copy} shows what is missing`;
}

const name = matching("a name", /^[a-z0-9][a-z0-9_-]{0,62}$/);
/** A previous copy. Without it, the member's directory under the volume's own name is meant. */
const id = matching("an id", /^[\w-]{1,64}$/);

/** @internal Has a volume's holder stream each {@linkcode Difference} of the copy on `member`. */
export const COMPARE_SERVICE = singleService("muster.volume-compare", {
  from: "anyone",
  token: "direct-or-relayed",
}, {
  request: object({
    app: name,
    name,
    member: string as Shape<NodeId>,
    paths: array(string, COMPARED_PATHS),
    fetches: boolean,
  }, { id }),
  reply: reply<null>(),
  rights: ["admin"],
});

/** @internal Streams a copy's listing, or an archive of the paths in the input, in base64. */
export const COPY_READ_SERVICE = singleService("muster.apps-copy", { from: "voter" }, {
  request: object({
    op: oneOf("list", "list-live", "pack"),
    app: name,
    name,
    hasImageUsers: boolean,
  }, { id }),
  reply: reply<null>(),
});
