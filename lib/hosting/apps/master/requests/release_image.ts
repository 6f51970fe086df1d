/**
 * The master's handling of a deploy's container image: it tells the deploy what a pull needs, and
 * validates the description of the image that the client then sends for the release.
 */
import { ClusterError, REGISTRY_LOGIN, utf8Bytes } from "../../../../base/core/mod.ts";
import type { AppSecrets } from "../../../secrets/mod.ts";
import {
  type Application,
  imagesOf,
  imageSourceName,
  imageSourceOf,
  parseReference,
  type UsedImage,
  usedImagesOf,
} from "../../config/mod.ts";
import { areLayers, IMAGE_BYTES, IMAGE_LAYERS } from "../../files/mod.ts";
import { checkImageRecord } from "../../images/mod.ts";
import {
  type AppRequest,
  asksForImageCheck,
  type DeployPlan,
  IMAGE_RECORD_BYTES,
  lacksCheckRecord,
  type ReleaseImage,
  releaseLayersOf,
} from "../../protocol/mod.ts";
import { type AppRecord, hasVolumes, releaseOf } from "../../records.ts";
import { siblingsOf } from "../checks/mod.ts";

/**
 * Throws `BAD_REQUEST` unless a request's images are well-formed, and are those that the
 * application file names. A `plan` request, the dry run before a deploy, may omit them, because the
 * first one is sent before they are pulled.
 */
export function checkRequestedImages(
  request: AppRequest<"plan" | "deploy">,
  application: Application,
): void {
  const { op, image, programImages } = request;
  if (image === undefined && programImages === undefined && op === "plan") return;
  const used = usedImagesOf({ ...request, application });
  const given = [...image ? [image] : [], ...Object.values(programImages ?? {})];
  const isComplete = used.length === imagesOf(application).length && used.length === given.length;
  if (!isComplete || !used.every(isNamedImage)) {
    throw new ClusterError(
      "BAD_REQUEST",
      '"image" must describe the image that the application names',
    );
  }
  for (const { image, key } of used) {
    checkImageRecord(image, key ? `programImages.${key}` : "image");
  }
  for (const { image, programs } of used) {
    const asking = programs.find((name) => asksForImageCheck(application.programs[name] ?? {}));
    if (asking === undefined || !lacksCheckRecord(image.config)) continue;
    const reason = `programs.${asking} asks for the HEALTHCHECK of ${image.source}`;
    throw new ClusterError("BAD_REQUEST", `${reason}, which was not recorded: deploy it again`);
  }
  const bytes = given.reduce((sum, each) => sum + utf8Bytes(JSON.stringify(each)), 0);
  if (bytes > IMAGE_RECORD_BYTES) {
    const subject = programImages ? "The settings of its images have" : '"image" has';
    throw new ClusterError("BAD_REQUEST", `${subject} over ${IMAGE_RECORD_BYTES} bytes`);
  }
  if (areLayers(releaseLayersOf(request))) return;
  const limits = `${IMAGE_LAYERS} layers or ${IMAGE_BYTES} bytes`;
  throw new ClusterError("TOO_LARGE", `The images of ${application.name} have over ${limits}`);
}

function isNamedImage({ source, image }: UsedImage<ReleaseImage>): boolean {
  const pinnedDigest = typeof source === "string" ? parseReference(source).digest : undefined;
  return image.source === imageSourceName(source) &&
    (pinnedDigest ?? image.digest) === image.digest;
}

/**
 * The part of a deploy's plan that a pull needs: the images in use, the siblings (the application's
 * other environments, such as staging), and the version of the secret with the registry's login. No
 * release records a version of that secret, so changing it restarts nothing.
 */
export async function imagePlan(
  secrets: AppSecrets | undefined,
  record: AppRecord,
  application: Application,
  all: Iterable<AppRecord>,
): Promise<Pick<DeployPlan, "image">> {
  if (imageSourceOf(application) === undefined) return {};
  await secrets?.refresh();
  const { image: live, programImages } = releaseOf(record, record.live) ?? {};
  const loginVersion = secrets?.latest(record.name)[REGISTRY_LOGIN];
  // Volumes outlast an undeploy, and a newer image may not suit the data that the old one wrote.
  const hasEarlierData = record.live === null &&
    hasVolumes(record) && application.volumes !== undefined;
  const { undeployedDigest, undeployedDigests } = record;
  const siblings = siblingsOf(application, all);
  return {
    image: {
      ...live && { live },
      ...programImages && { liveOthers: Object.values(programImages) },
      ...loginVersion !== undefined && { loginVersion },
      ...hasEarlierData && undeployedDigest && { undeployedDigest },
      ...hasEarlierData && undeployedDigests && { undeployedDigests },
      ...siblings.length > 0 && { siblings },
    },
  };
}
