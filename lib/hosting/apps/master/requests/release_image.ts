/**
 * The master's handling of a deploy's container image: it tells the deploy what a pull needs, and
 * validates the description of the image that the client then sends for the release.
 */
import {
  ClusterError,
  isJsonObject,
  REGISTRY_LOGIN,
  utf8Bytes,
} from "../../../../base/core/mod.ts";
import {
  array,
  boolean,
  expect,
  integer,
  matching,
  object,
} from "../../../../base/core/shapes/mod.ts";
import type { AppSecrets } from "../../../secrets/mod.ts";
import {
  type Application,
  DIGEST,
  imageSourceName,
  imageSourceOf,
  parseReference,
} from "../../config/mod.ts";
import { areLayers } from "../../files/mod.ts";
import { type AppRequest, type DeployPlan, IMAGE_RECORD_BYTES } from "../../protocol/mod.ts";
import { type AppRecord, hasVolumes, releaseOf } from "../../records.ts";
import { siblingsOf } from "../checks/mod.ts";

const isCString = (value: unknown) => typeof value === "string" && !value.includes("\0");
const cString = expect("a string without NUL", isCString);
const argv = array(cString, IMAGE_RECORD_BYTES);
const path = matching("a normalized absolute path", /^(\/?|(\/(?!\.\.?(\/|$))[^/\0]+)+)$/);

const releaseImage = object({
  source: cString,
  digest: matching("a SHA-256 digest", DIGEST),
  architecture: matching("an architecture", /^\w{1,16}$/),
  layers: expect("an array of hashes with sizes", (value) => areLayers(value) && value.length > 0),
  config: object({
    entrypoint: argv,
    cmd: argv,
    env: expect(
      "an object of strings",
      (value) => isJsonObject(value) && Object.entries(value).flat().every(isCString),
    ),
    workingDir: path,
    user: cString,
    stopSignal: cString,
    ports: array(integer(1, 65_535), IMAGE_RECORD_BYTES),
    volumes: array(path, IMAGE_RECORD_BYTES),
    hasHealthcheck: boolean,
  }),
});

/**
 * Throws `BAD_REQUEST` unless a request's `image` is well-formed, and is the image that the
 * application file names. A `plan` request, the dry run before a deploy, may omit it, because the
 * first one is sent before the image is pulled.
 */
export function checkRequestedImage(
  { op, image }: AppRequest<"plan" | "deploy">,
  application: Application,
): void {
  if (image === undefined && op === "plan") return;
  const source = imageSourceOf(application);
  const pinnedDigest = typeof source === "string" ? parseReference(source).digest : undefined;
  const hasSameSource = image?.source === (source && imageSourceName(source));
  const hasSameDigest = !pinnedDigest || pinnedDigest === image?.digest;
  if (!hasSameSource || !hasSameDigest) {
    throw new ClusterError(
      "BAD_REQUEST",
      '"image" must describe the image that the application names',
    );
  }
  if (image === undefined) return;
  releaseImage(image, "image");
  if (utf8Bytes(JSON.stringify(image)) <= IMAGE_RECORD_BYTES) return;
  throw new ClusterError("BAD_REQUEST", `"image" has over ${IMAGE_RECORD_BYTES} bytes`);
}

/**
 * The part of a deploy's plan that a pull needs: the image in use, the siblings, and the version of
 * the secret with the registry's login. No release records a version of that secret, so changing it
 * restarts nothing.
 */
export async function imagePlan(
  secrets: AppSecrets | undefined,
  record: AppRecord,
  application: Application,
  all: Iterable<AppRecord>,
): Promise<Pick<DeployPlan, "image">> {
  if (imageSourceOf(application) === undefined) return {};
  await secrets?.refresh();
  const live = releaseOf(record, record.live)?.image;
  const loginVersion = secrets?.latest(record.name)[REGISTRY_LOGIN];
  // Volumes outlast an undeploy, and a newer image may not suit the data that the old one wrote.
  const hasEarlierData = record.live === null &&
    hasVolumes(record) && application.volumes !== undefined;
  const { undeployedDigest } = record;
  const siblings = siblingsOf(application, all);
  return {
    image: {
      ...live && { live },
      ...loginVersion !== undefined && { loginVersion },
      ...hasEarlierData && undeployedDigest && { undeployedDigest },
      ...siblings.length > 0 && { siblings },
    },
  };
}
