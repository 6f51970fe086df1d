/**
 * The messages with which `muster deploy` asks a member to pull a container image from a registry.
 */
import type { Need } from "../../../base/core/mod.ts";
import { array, boolean, object, oneOf, string } from "../../../base/core/shapes/mod.ts";
import { APPS } from "../limits.ts";
import type { ReleaseImage } from "./images.ts";
import { APP_OPERATIONS, type AppOperations, needsOfAppRequest } from "./operations.ts";

/** Takes an {@linkcode ImageRequest}, and streams {@linkcode PullProgress}. */
export const IMAGES_SERVICE = "muster.images";

/** A request about the image of a deploy. */
export interface ImageRequest {
  /**
   * `pull` downloads the image, and `resolve` looks it up without downloading a layer. Both return
   * a {@linkcode PullResult}. `architecture` returns the member's CPU architecture.
   */
  readonly op: "pull" | "resolve" | "architecture";
  /** The id of the member that is to get the release's files. */
  readonly member: string;
  /**
   * The deploy's `plan` request, which is its dry run. An image is pulled only for a deploy that
   * the master would accept.
   */
  readonly plan: AppOperations["plan"][0];
  /**
   * Whether to ask the registry which image the tag names now. An application with volumes
   * otherwise keeps its live image.
   */
  readonly refresh?: boolean;
  /** `USER:PASSWORD@REGISTRY`, in place of the application's stored login. It is not stored. */
  readonly login?: string;
  /**
   * Applications that have just pulled the same image. Their layers are reused if the caller may
   * deploy them too.
   */
  readonly sameAs?: readonly string[];
  /** The program whose own image is meant. */
  readonly program?: string;
}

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
  /** The size of the layers that came from the registry. */
  readonly pulledBytes: number;
  /** Set if it is the live release's image, and the tag was not looked up. */
  readonly isKept?: true;
}

const imageRequest = object({
  op: oneOf("pull", "resolve", "architecture"),
  member: string,
  plan: APP_OPERATIONS.plan.request,
}, { refresh: boolean, login: string, sameAs: array(string, APPS), program: string });

/** Validates a request, or throws `BAD_REQUEST`. */
export function parseImageRequest(body: unknown): ImageRequest {
  imageRequest(body, IMAGES_SERVICE);
  return body as ImageRequest;
}

/** The rights that a request needs in a secured cluster. */
export function needsOfImageRequest(body: unknown): Need[] {
  return needsOfAppRequest({ ...parseImageRequest(body).plan, op: "plan" });
}
