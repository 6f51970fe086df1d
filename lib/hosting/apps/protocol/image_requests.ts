/** The stream on which a deploy has a member pull its image. */
import type { Need } from "../../../base/core/mod.ts";
import { boolean, object, oneOf, string } from "../../../base/core/shapes/mod.ts";
import type { ReleaseImage } from "./images.ts";
import { APP_OPERATIONS, type AppOperations, needsOfAppRequest } from "./operations.ts";

/** Takes an {@linkcode ImageRequest}, and streams {@linkcode PullProgress}. */
export const IMAGES_SERVICE = "muster.images";

/** A request about the image of a deploy. */
export interface ImageRequest {
  /** `pull` returns a {@linkcode PullResult}, as does `resolve`, which downloads no layer. */
  readonly op: "pull" | "resolve" | "architecture";
  /** The id of the member that is to get the release's files. */
  readonly member: string;
  /** The arguments of the deploy's `plan`, which must succeed. */
  readonly plan: AppOperations["plan"][0];
  /** Whether to resolve the tag even if the application has volumes. */
  readonly refresh?: boolean;
}

/** How far a pull is. */
export interface PullProgress {
  /** What has arrived. */
  readonly bytes: number;
  /** The size of the missing layers; 0 until that is known. */
  readonly totalBytes: number;
}

/** The end of a pull. */
export interface PullResult {
  /** For the deploy, whose manifest must list its layers. */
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
}, { refresh: boolean });

/** Validates a request, or throws `BAD_REQUEST`. */
export function parseImageRequest(body: unknown): ImageRequest {
  imageRequest(body, IMAGES_SERVICE);
  return body as ImageRequest;
}

/** The rights that a request needs in a secured cluster. */
export function needsOfImageRequest(body: unknown): Need[] {
  return needsOfAppRequest({ ...parseImageRequest(body).plan, op: "plan" });
}
