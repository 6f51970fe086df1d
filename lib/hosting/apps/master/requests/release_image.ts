/** The master's part in resolving the image of a deploy. */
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

const isText = (value: unknown) => typeof value === "string" && !value.includes("\0");
const text = expect("a string without NUL", isText);
const words = array(text, IMAGE_RECORD_BYTES);
const path = matching("a normalized absolute path", /^(\/?|(\/(?!\.\.?(\/|$))[^/\0]+)+)$/);

const releaseImage = object({
  source: text,
  digest: matching("a SHA-256 digest", DIGEST),
  architecture: matching("an architecture", /^\w{1,16}$/),
  layers: expect("an array of hashes with sizes", (value) => areLayers(value) && value.length > 0),
  config: object({
    entrypoint: words,
    cmd: words,
    env: expect(
      "an object of strings",
      (value) => isJsonObject(value) && Object.entries(value).flat().every(isText),
    ),
    workingDir: path,
    user: text,
    stopSignal: text,
    ports: array(integer(1, 65_535), IMAGE_RECORD_BYTES),
    volumes: array(path, IMAGE_RECORD_BYTES),
    hasHealthcheck: boolean,
  }),
});

/** Throws `BAD_REQUEST` unless a request's image is that of its file. A plan may come without. */
export function checkRequestedImage(
  { op, image }: AppRequest<"plan" | "deploy">,
  application: Application,
): void {
  if (image === undefined && op === "plan") return;
  const source = imageSourceOf(application);
  const digest = typeof source === "string" ? parseReference(source).digest : undefined;
  if (
    image?.source !== (source && imageSourceName(source)) || (digest && digest !== image?.digest)
  ) {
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

/** What a pull needs. The login is no part of a release, so changing it restarts nothing. */
export async function imagePlan(
  secrets: AppSecrets | undefined,
  record: AppRecord,
  application: Application,
): Promise<Pick<DeployPlan, "image">> {
  if (imageSourceOf(application) === undefined) return {};
  await secrets?.refresh();
  const live = releaseOf(record, record.live)?.image;
  const loginVersion = secrets?.latest(record.name)[REGISTRY_LOGIN];
  const hasEarlierData = record.live === null &&
    hasVolumes(record) && application.volumes !== undefined;
  const { undeployedDigest } = record;
  return {
    image: {
      ...live && { live },
      ...loginVersion !== undefined && { loginVersion },
      ...hasEarlierData && undeployedDigest && { undeployedDigest },
    },
  };
}
