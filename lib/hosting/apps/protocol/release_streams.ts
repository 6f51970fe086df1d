/** The streams that bring a release to a member: its files, and its images from a registry. */
import { needToDeploy } from "../../../base/core/mod.ts";
import {
  array,
  boolean,
  integer,
  matching,
  object,
  openObject,
  reply,
  type RequestOf,
  singleService,
  string,
  tableService,
  unchecked,
} from "../../../base/core/shapes/mod.ts";
import { APPS } from "../limits.ts";
import type { ReleaseImage } from "./images.ts";
import { APP_MEMBERS } from "./limits.ts";
import { APP_OPERATIONS, type AppOperations, needsOfAppRequest } from "./operations.ts";

const app = matching("a name", /^[a-z0-9][a-z0-9_-]{0,62}$/);
/** `ReleaseFiles`. The member checks their limits. */
const files = openObject({
  id: matching("a SHA-256 in hex", /^[0-9a-f]{64}$/),
  count: integer(0),
  bytes: integer(0),
});
const mayDeploy = [{
  description: "`deploy` for its `app`",
  needs: (request: unknown) => [needToDeploy(request)],
}];

/** @internal A client's streams of a release's files. */
export const FILES_SERVICE = tableService("muster.files", {
  from: "anyone",
  token: "direct-or-relayed",
}, {
  /** It may skip the image layers that the applications in `siblings` have on this member. */
  upload: {
    request: openObject({ app, files }, { siblings: unchecked<readonly string[]>() }),
    reply: reply<null>(),
    rights: mayDeploy,
  },
  /** Streams the entries of the manifest. */
  list: { request: openObject({ app, files }), reply: reply<null>(), rights: mayDeploy },
  /** It is always refused: a supervised program calls as its node, and would pass for a member. */
  read: { request: openObject({}), reply: reply<null>(), rights: mayDeploy },
});

/**
 * A member's stream of an application's files, which no program can call. With `holds`, it only
 * returns whether those files are all here.
 *
 * @internal
 */
export const FILES_READ_SERVICE = singleService("muster.files-read", { from: "member" }, {
  request: openObject({ app }, { holds: files }),
  reply: reply<boolean | null>(),
});

/** @internal Has a member fetch an upload that a later rollout needs, or keep it for longer. */
export const FILES_FETCH_SERVICE = singleService("muster.files-fetch", { from: "voter" }, {
  request: object({ app, files, sources: array(string, APP_MEMBERS) }),
  reply: reply<null>(),
});

const request = object({
  /** The id of the member that is to get the release's files. */
  member: string,
  /** The deploy's dry run. An image is pulled only for a deploy that the master would accept. */
  plan: APP_OPERATIONS.plan.request,
}, {
  /**
   * Whether to ask the registry which image the tag names now. An application with volumes
   * otherwise keeps its live image.
   */
  refresh: boolean,
  /** `USER:PASSWORD@REGISTRY`, in place of the application's stored login. It is not stored. */
  login: string,
  /**
   * Applications that have just pulled the same image. Their layers are reused if the caller may
   * deploy them too.
   */
  sameAs: array(string, APPS),
  /** The program whose own image is meant. */
  program: string,
  /** The image to take in place of the one that the tag names. */
  digest: matching("a SHA-256 digest", /^sha256:[0-9a-f]{64}$/),
  /** `PullResult.fetched` of an earlier request, which saves fetching the manifests again. */
  fetched: unchecked<ReleaseImage>(),
  /**
   * Whether `resolve` also downloads the layers if it has to fetch the manifests. A later `pull`
   * would fetch those again.
   */
  downloadsNew: boolean,
});

const rights = [{
  description: "those of its `plan`",
  needs: ({ plan }: { plan: AppOperations["plan"][0] }) =>
    needsOfAppRequest({ ...plan, op: "plan" }),
}];

/** @internal The requests about the image of a deploy. Each streams {@linkcode PullProgress}. */
export const IMAGES_SERVICE = tableService("muster.images", { from: "anyone", token: "direct" }, {
  pull: { request, reply: reply<PullResult>(), rights },
  /** Looks the image up. It downloads no layer, except as `downloadsNew` says. */
  resolve: { request, reply: reply<PullResult>(), rights },
  /** The member's CPU architecture. */
  architecture: { request, reply: reply<string>(), rights },
});

/** A request to {@linkcode IMAGES_SERVICE}. */
export type ImageRequest = RequestOf<typeof IMAGES_SERVICE>;

/** How far a pull is. */
export interface PullProgress {
  /** The bytes downloaded so far. */
  readonly bytes: number;
  /** The size of the missing layers; 0 until that is known. */
  readonly totalBytes: number;
}

/** The result of a pull. */
export interface PullResult {
  /** The image, for the `deploy` request. The release's file manifest must list its layers. */
  readonly image: ReleaseImage;
  /** The same with its `HEALTHCHECK`, if the registry has just described it. */
  readonly fetched?: ReleaseImage;
  /** The size of the layers that came from the registry. */
  readonly pulledBytes: number;
  /** Set if it is the live release's image, and the tag was not looked up. */
  readonly isKept?: true;
}
