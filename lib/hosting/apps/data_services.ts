/**
 * Declares the services that carry images, volumes and standbys between members. Every node loads
 * this file, and their handlers load on use. A volume's *holder* is the member that has it, a
 * *marker* identifies a copy on disk, and a *round* is one incremental transfer of its files.
 */
import type { NodeId } from "../../base/core/mod.ts";
import {
  array,
  boolean,
  expect,
  integer,
  matching,
  object,
  oneOf,
  reply,
  type ReplyIn,
  type RequestOf,
  type Shape,
  singleService,
  string,
  type TableService,
  tableService,
  unchecked,
} from "../../base/core/shapes/mod.ts";
import type { ReleaseFiles } from "./files/mod.ts";
import { LISTED_COPIES, ROUND_ERROR_CHARACTERS, VOLUME_CALL_MS } from "./limits.ts";
import type { PullResult, ReleaseImage } from "./protocol/mod.ts";
import type { Markers } from "./records.ts";
import type { Inventory, Marker, SetupState } from "./volume_inventory.ts";

const name = matching("a name", /^[a-z0-9][a-z0-9_-]{0,62}$/);
const path: Shape<string> = matching("a path", /^[^\0]{1,4096}$/);
const id = matching("an id", /^[\w-]{1,64}$/);
/** A field that its senders omit unless it is set. */
const flag = boolean as Shape<true>;
const nothing = reply<null>();

/** A request to pull an image, which `images/relay.ts` sends once the master has authorized it. */
export interface PullOrder {
  /** The application that gets the layers. */
  readonly app: string;
  /** The image's reference as `services.json` has it, like `postgres:17`. */
  readonly reference: string;
  /** The version of the secret `REGISTRY_LOGIN`, if the application has one. */
  readonly loginVersion: number | undefined;
  /** A login that the operator has sent, which is used in place of that secret. */
  readonly login?: string;
  /** The image to take in place of the one that the tag names. */
  readonly digest?: string;
  /** Records that save fetching the manifests, if one has the wanted digest. */
  readonly known?: readonly ReleaseImage[];
  /** Whether to describe the image without downloading its layers. */
  readonly isDryRun: boolean;
  /** With `isDryRun`: whether to download them after all if the image is not `known`. */
  readonly downloadsNew?: true;
  /** Whether the image's record includes its `HEALTHCHECK`. */
  readonly recordsCheck?: true;
  /** Other applications whose layers can be reused here, since the operator may deploy them too. */
  readonly siblings?: readonly string[];
  /** Set to keep the live release's image, even if the tag now names another. */
  readonly kept?: {
    readonly image: ReleaseImage;
    readonly files: ReleaseFiles;
    /** The members to fetch the live release's files and layers from. */
    readonly holders: readonly NodeId[];
    /**
     * Whether to ask the registry which layers the digest has, because a non-admin deployed the
     * live release and could have recorded others.
     */
    readonly isDoubtful: boolean;
  };
}

/** Pulls an image, and streams `PullProgress`. For `null`, it returns the CPU architecture. */
export const PULL_SERVICE = singleService("muster.apps-pull", { from: "voter" }, {
  request: unchecked<PullOrder | null>(),
  reply: reply<PullResult | string>(),
});

const marker: Shape<Marker> = object({ id, epoch: integer(0, 2 ** 48) }, { hasImageUsers: flag });
const owner = matching("UID:GID", /^\d{1,10}:\d{1,10}$/);
const place = { app: name, name };
const marked = { request: object({ ...place, marker }), reply: nothing };

/** The fields that members' replies and marker files share with the requests about volumes. */
export const VOLUME_SHAPES = { id, marker, owner, path, place };

/** What the master asks of a member about its volumes. */
export const VOLUMES_SERVICE = tableService("muster.apps-volumes", { from: "voter" }, {
  /**
   * Lists the copies in the data directory, and the mounts in `sources` that exist. It waits up to
   * `waitMs` for those, and with `counts` for fresh sizes. With `app`, it lists only that one's.
   */
  "inventory": {
    request: object({
      sources: array(object({ ...place, source: path }), LISTED_COPIES),
      waitMs: integer(0, VOLUME_CALL_MS),
      counts: boolean,
    }, { app: place.app }),
    reply: reply<Inventory>(),
  },
  /** Makes an empty copy. */
  "create": marked,
  /** Likewise for one of several `copies`. It sets an earlier directory aside. */
  "renew": marked,
  /** Marks an existing directory. */
  "adopt": {
    request: object({ ...place, marker }, { source: path as Shape<string | undefined> }),
    reply: reply<string | null>("A warning, if there is one"),
  },
  /**
   * Has the target of a move accept rounds from the source, `peer`. It streams back one *grant*: a
   * random id that authorizes those rounds. The master passes that to the source, in `send`.
   */
  "receive": { request: object({ ...place, marker }, { peer: string }), reply: nothing },
  /** Has the source send rounds to the target, `peer`. Only a master of 0.8.0 names no `peer`. */
  "send": { request: object({ ...place, marker }, { peer: string, grant: id }), reply: nothing },
  /** Waits for the programs to stop, as the first step of a `Replacement`. */
  "release": marked,
  /** Takes the place of `release` in a conversion. It makes the copy, and streams its progress. */
  "convert": {
    request: object({ ...place, marker, copy: id, users: oneOf("image", "one"), owner }),
    reply: nothing,
  },
  /** The second step of a `Replacement`. */
  "replace": {
    request: object({ ...place, marker, copy: id }),
    reply: reply<boolean | "image">("Whether the copy is in place; `image` if with image users"),
  },
  /** Checks that there is room for `bytes`. */
  "plan-conversion": {
    request: object({ ...place, bytes: integer(0) }),
    reply: reply<string[]>("The `UID:GID` that each of the volume's programs has as its one user"),
  },
  /** Whether the first start on a volume, such as a database's initialization, has succeeded. */
  "setup": { request: object(place), reply: reply<SetupState>() },
  /** Whether a standby's files are left. */
  "has-rounds": { request: object({ app: name }), reply: reply<boolean>() },
  "delete-previous": { request: object({ ...place, id }), reply: nothing },
  /** Deletes the copy, if it still has that marker. */
  "delete": { request: object(place, { marker }), reply: nothing },
});

/** A request to {@linkcode VOLUMES_SERVICE}; with `Op`, one for that operation. */
export type VolumeRequest<Op = string> = RequestOf<typeof VOLUMES_SERVICE> & { readonly op: Op };

/** The reply to that request. */
export type VolumeReply<Op extends VolumeRequest["op"]> = ReplyIn<
  (typeof VOLUMES_SERVICE extends TableService<infer Table> ? Table : never)[Op]
>;

/** A round of a move, from source to target. Any member may call, with the grant of `receive`. */
export const MOVE_SERVICE = singleService("muster.apps-move", { from: "member" }, {
  request: object({ grant: id, number: integer(1) }),
  reply: nothing,
});

/** The volumes' ids and epochs, which change with a restore or a move: see `generationOf`. */
const generation = matching("a generation", /^[ -~]{1,4096}$/);
const message = expect(
  "a short string",
  (value) => typeof value === "string" && value.length <= ROUND_ERROR_CHARACTERS,
);

/** What a standby has on its disk. */
export interface StoredRound {
  /** Its complete round, if it has one. It lacks the volumes that are new in this generation. */
  readonly round?: {
    readonly number: number;
    readonly capturedAt: number;
    readonly volumes: Markers;
  };
  /** Whether it has received a round, or has handed over, since its node started. */
  readonly hasHeardHolder: boolean;
}

/** The requests to a member as a standby. */
export const STANDBY_SERVICE = tableService("muster.apps-standby", { from: "voter" }, {
  describe: { request: object({ app: name, generation }), reply: reply<StoredRound>() },
  /** A round's stream. */
  receive: { request: object({ app: name, generation, number: integer(1) }), reply: reply<null>() },
});

/** The only `HolderReport.loss` after which the holder's files are still current. */
export const UNWRITABLE = "are on a disk that refuses writes";

/** Why a holder's files cannot be used. It completes the sentence "Its files …". */
type FilesLoss = "are missing" | "are older than the standby's" | typeof UNWRITABLE;

/**
 * The holder of an application with a standby reports to the master, which answers whether its
 * *lease* is renewed. When a lease expires, the holder kills the processes that use the volumes, so
 * the standby can take over without there being two writers.
 */
export const LEASE_SERVICE = singleService("muster.apps-lease", { from: "member" }, {
  request: object({
    app: name,
    /** Whether a command or cron run is in progress, which a planned move has to wait for. */
    hasCommands: boolean,
  }, {
    /** The last round that a standby has confirmed. */
    round: object({
      /** Counts the rounds that this holder has sent. */
      number: integer(0),
      /** That standby. */
      member: string,
      generation,
      /** The last `StandbyRecord.barrier` (the master's request for a round) before it began. */
      barrier: integer(0),
      /** The time since the moment that its files are from. */
      ageMs: integer(0),
      /** For how long it paused the programs. */
      pausedMs: integer(0),
    }),
    /** Set if the last attempt at a round failed. */
    failure: object({
      barrier: integer(0),
      /** The reason, for operators. */
      message,
      /** Whether the standby had answered, so that the copying itself failed. */
      hasBegun: boolean,
    }, {
      /** Set if the standby or the connection to it has failed. */
      isRemote: flag as Shape<true | undefined>,
    }),
    /**
     * Only with the standby's option `wait`, by which responses wait until it has their writes.
     * `true` claims that it has every acknowledged write; `false` asks to stop waiting for it.
     */
    isInSync: boolean,
    /** The file that has lately made responses wait for long. */
    slowFile: object({ path: message, bytes: integer(0) }),
    /** Set if the holder's files cannot be used. */
    loss: message as Shape<FilesLoss>,
  }),
  reply: reply<boolean>(),
});
