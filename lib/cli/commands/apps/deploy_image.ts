/**
 * Gets the container images for `muster deploy`. A member pulls an image from a registry, while an
 * archive or a Dockerfile is opened or built on this machine.
 */
import type { ImageSource, NamedImage } from "../../../hosting/apps/config/mod.ts";
import { layerBytes, type Packed, withLayers } from "../../../hosting/apps/files/mod.ts";
import type { ArchivedImage } from "../../../hosting/apps/images/mod.ts";
import {
  type DeployPlan,
  type ImageRequest,
  IMAGES_SERVICE,
  type PullProgress,
  type PullResult,
  type ReleaseImage,
  type ReleaseImages,
  releaseLayersOf,
  usesImageCheck,
  withoutCheck,
} from "../../../hosting/apps/protocol/mod.ts";
import { ClusterError, messageOf, type Sendable } from "../../../base/core/mod.ts";
import { openStream } from "../../../base/streams/mod.ts";
import type { CommandContext } from "../../context.ts";
import { formatBytes } from "../../terminal/mod.ts";
import type { AppSession } from "./app_session.ts";
import { counted } from "./app_text.ts";
import { ByteProgress } from "./byte_progress.ts";
import type { ImageOptions } from "./image_flags.ts";
import { UPLOAD_TRIES } from "./limits.ts";
import { openLocalImage } from "./local_image.ts";

type Member = DeployPlan["members"][number];

/** A deploy for which the master has answered `request` with a `plan` of what would change. */
export interface PlannedDeploy extends ImageOptions {
  readonly session: AppSession;
  readonly context: CommandContext;
  readonly request: ImageRequest["plan"];
  readonly plan: DeployPlan;
  /**
   * The members to which the release can be uploaded: those that are up and may vote. The one that
   * this client is connected to comes first.
   */
  readonly holders: readonly Member[];
  readonly isDryRun: boolean;
  /** The login for the image's registry, in place of a stored one. */
  readonly login?: string | undefined;
  /** See `ImageRequest.sameAs`. */
  readonly sameAs?: readonly string[];
  /** What an earlier request has found for this reference, in place of a new lookup. */
  readonly earlier?: FoundImage | undefined;
  /** See `ImageRequest.downloadsNew`. */
  readonly downloadsNew?: boolean;
  /** See `NamedImage.key`. */
  readonly program?: string | undefined;
}

/** The result of looking up an image in a registry. */
export interface FoundImage {
  readonly digest: string;
  /** An index has one digest for all architectures, but other layers for each. */
  readonly architecture: string;
  /** See `PullResult.fetched`. */
  readonly fetched: ReleaseImage | undefined;
  /** The application that has its layers, unless this is a dry run. */
  readonly app: string;
  /** The member where it has them. */
  readonly member: Member["id"];
}

/** An image that is ready to be deployed. */
export interface PreparedImage extends ArchivedImage {
  /** The members to which the release can be uploaded. After a pull, only the one that pulled. */
  readonly holders: readonly Member[];
  /** Whether it is the live release's image, and the tag was not looked up. */
  readonly isKept: boolean;
  /** Absent unless it is from a registry. */
  readonly found?: FoundImage;
}

/** All images of a release. */
export interface PreparedImages extends Pick<PreparedImage, "holders"> {
  /** What the `plan` and `deploy` requests say of them. */
  readonly fields: ReleaseImages;
  /** Adds their layers to the release's files. */
  addTo(packed: Packed): Packed;
}

/** Gets an application's images. One member pulls them all, since it gets the whole release. */
export async function prepareImages(
  named: readonly NamedImage[],
  deploy: PlannedDeploy,
  cleanup: AsyncDisposableStack,
): Promise<PreparedImages> {
  const prepared = new Map<NamedImage["key"], PreparedImage>();
  let { holders } = deploy;
  for (const { source, key } of named) {
    const image = await prepareImage(source, { ...deploy, holders, program: key }, cleanup);
    prepared.set(key, image);
    holders = image.holders;
  }
  return combineImages(prepared);
}

/** Pulls, builds or opens an image. Temporary files are deleted when `cleanup` is disposed of. */
export async function prepareImage(
  source: ImageSource,
  deploy: PlannedDeploy,
  cleanup: AsyncDisposableStack,
): Promise<PreparedImage> {
  const { session, plan, program } = deploy;
  const prepared = typeof source === "string"
    ? await pull(deploy)
    : await open(source, deploy, cleanup);
  const { image, image: { digest, layers } } = prepared;
  const bytes = layerBytes(layers);
  const live = program === undefined ? plan.live?.image : plan.live?.programImages?.[program];
  const version = digest === live?.digest ? "unchanged" : digest;
  const fact = { source: image.source, digest, bytes };
  const others = session.facts["programImages"] as object | undefined;
  if (program === undefined) session.facts["image"] = fact;
  else session.facts["programImages"] = { ...others, [program]: fact };
  session.sayDetail(
    `Image ${image.source}: ${counted(layers.length, "layer")}, ${formatBytes(bytes)}, ${version}`,
  );
  return prepared;
}

/** Puts together an application's images, which are given by `NamedImage.key`. */
export function combineImages(
  byKey: ReadonlyMap<NamedImage["key"], PreparedImage>,
): PreparedImages {
  const all = [...byKey.values()];
  const own = byKey.get(undefined) as PreparedImage;
  const others = [...byKey].flatMap(([key, { image }]) => key === undefined ? [] : [[key, image]]);
  const fields = {
    image: own.image,
    ...others.length > 0 && { programImages: Object.fromEntries(others) },
  };
  const readLayer = (hash: string) =>
    all.find(({ image }) => new Map(image.layers).has(hash))?.read(hash);
  return {
    fields,
    holders: own.holders.filter(({ id }) =>
      all.every(({ holders }) => holders.some((each) => each.id === id))
    ),
    addTo(packed) {
      const manifest = withLayers(packed, releaseLayersOf(fields));
      // Adding layers rewrites the manifest's index, whose hash is `files.id`. The upload reads
      // each object by its hash (`wanted[0]`): that index, a layer, or one of the original objects.
      const index = manifest.objects.get(manifest.files.id) as Uint8Array;
      return {
        ...packed,
        ...manifest,
        read: (wanted) =>
          wanted[0] === manifest.files.id ? [index] : readLayer(wanted[0]) ?? packed.read(wanted),
      };
    },
  };
}

async function pull(deploy: PlannedDeploy): Promise<PreparedImage> {
  const { session, isDryRun, earlier } = deploy;
  const { member, reply } = await askHolders<PullResult>(isDryRun ? "resolve" : "pull", deploy);
  const { image, fetched, pulledBytes, isKept = false } = reply;
  const { bytes: earlierBytes = 0 } = (session.facts["pull"] ?? {}) as { bytes?: number };
  session.facts["pull"] = { member: member.name, bytes: earlierBytes + pulledBytes };
  if (pulledBytes > 0) session.say(`Pulled ${formatBytes(pulledBytes)} on ${member.name}`);
  // `isKept` means that the live release's image was reused without looking up its tag. A source
  // with "@" names a digest, so it has no newer image.
  if (isKept && !image.source.includes("@")) {
    session.sayDetail("With volumes, a tag keeps its image; --pull looks for a newer one");
  }
  // Pulled layers are not on this machine. The upload asks for one only if the member has lost it.
  const read = () => {
    throw new ClusterError(
      "STORE_FAILED",
      `${member.name} has lost a layer since the pull: deploy again`,
    );
  };
  const { digest, architecture } = image;
  const isSame = earlier?.digest === digest && earlier.architecture === architecture;
  const found = isSame && fetched === undefined
    ? earlier
    : { digest, architecture, fetched, app: deploy.plan.app, member: member.id };
  return { image, read, holders: [member], isKept, found };
}

async function open(
  source: Exclude<ImageSource, string>,
  deploy: PlannedDeploy,
  cleanup: AsyncDisposableStack,
): Promise<PreparedImage> {
  const { reply: architecture } = await askHolders<string>("architecture", deploy);
  const options = { ...deploy, app: deploy.plan.app, architecture, cleanup };
  const archive = await openLocalImage(source, options);
  if (source.dockerfile === undefined && deploy.plan.image?.siblings !== undefined) {
    await verifyLayers(archive, deploy.session.signal);
  }
  const { application } = deploy.request;
  const image = usesImageCheck(application) ? archive.image : withoutCheck(archive.image);
  return { ...archive, image, holders: deploy.holders, isKept: false };
}

/**
 * Throws unless an archive contains the layers that it names. A sibling's layer is not uploaded, so
 * the builder of a staging archive could otherwise get production's layers by their digests.
 */
async function verifyLayers({ image, read }: ArchivedImage, signal: AbortSignal): Promise<void> {
  for (const hash of new Map(image.layers).keys()) {
    for await (const _ of read(hash) ?? []) signal.throwIfAborted();
  }
}

/**
 * Sends an image request to one of `deploy.holders`. It tries the next member if one is down or
 * lacks skopeo, the tool that pulls images, but not if the registry has refused.
 */
async function askHolders<Reply>(
  op: ImageRequest["op"],
  deploy: PlannedDeploy,
): Promise<{ member: Member; reply: Reply }> {
  const { session, plan } = deploy;
  // The member that is asked determines the image's CPU architecture, so prefer one that will run
  // the programs. Once the image is chosen, the member that has its layers saves a download.
  const fetcher = op === "pull" ? deploy.earlier?.member : undefined;
  const rank = ({ id, programs }: Member) => id === fetcher ? 0 : programs.length > 0 ? 1 : 2;
  const members = deploy.holders.toSorted((one, other) => rank(one) - rank(other)).slice(
    0,
    UPLOAD_TRIES,
  );
  for (const member of members) {
    try {
      return { member, reply: await ask(op, member, deploy) as Reply };
    } catch (error) {
      const { retryable, code } = ClusterError.from(error);
      const shouldRetry = (retryable || code === "NOT_SUPPORTED") && !session.signal.aborted;
      if (!shouldRetry || member === members.at(-1)) throw error;
      session.say(`Trying another member than ${member.name}: ${messageOf(error)}`);
    }
  }
  throw new ClusterError("UNAVAILABLE", `No member that can hold ${plan.app} is up: see --deploys`);
}

/** Sends an image request to one member, and shows the progress that it streams back. */
async function ask(
  op: ImageRequest["op"],
  member: Member,
  deploy: PlannedDeploy,
): Promise<unknown> {
  const { session, context, request, refresh, login, program, earlier, downloadsNew } = deploy;
  const sameAs = new Set([...deploy.sameAs ?? [], ...earlier ? [earlier.app] : []]);
  const body: ImageRequest = {
    op,
    member: member.id,
    plan: request,
    refresh,
    ...login && { login },
    ...program !== undefined && { program },
    ...earlier && { digest: earlier.digest },
    ...earlier?.fetched && { fetched: earlier.fetched },
    ...downloadsNew && { downloadsNew },
    ...sameAs.size > 0 && { sameAs: [...sameAs] },
  };
  const call = { service: IMAGES_SERVICE.name, body: body as Sendable };
  using progress = new ByteProgress(session, context, "pull", `Pulling on ${member.name}`);
  await using stream = openStream(
    { signal: session.signal },
    (options) => session.client.call({ ...call, ...options }),
  );
  for await (const chunk of stream) {
    const { bytes, totalBytes } = chunk as unknown as PullProgress;
    progress.update(bytes, totalBytes);
  }
  return await stream.result;
}
