/**
 * Gets the container image for `muster deploy`. A member pulls an image from a registry, while an
 * archive or a Dockerfile is opened or built on this machine.
 */
import type { ImageSource } from "../../../hosting/apps/config/mod.ts";
import { layerBytes, type Packed, withLayers } from "../../../hosting/apps/files/mod.ts";
import type { ArchivedImage } from "../../../hosting/apps/images/mod.ts";
import {
  type DeployPlan,
  type ImageRequest,
  IMAGES_SERVICE,
  type PullProgress,
  type PullResult,
} from "../../../hosting/apps/protocol/mod.ts";
import { ClusterError, type Json, messageOf } from "../../../base/core/mod.ts";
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
}

/** An image that is ready to be deployed. */
export interface PreparedImage extends Pick<ArchivedImage, "image"> {
  /** The members to which the release can be uploaded. After a pull, only the one that pulled. */
  readonly holders: readonly Member[];
  /** Whether it is the live release's image, and the tag was not looked up. */
  readonly isKept: boolean;
  /** Adds its layers to the release's files. */
  addTo(packed: Packed): Packed;
}

/** Pulls, builds or opens an image. Temporary files are deleted when `cleanup` is disposed of. */
export async function prepareImage(
  source: ImageSource,
  deploy: PlannedDeploy,
  cleanup: AsyncDisposableStack,
): Promise<PreparedImage> {
  const { session, plan } = deploy;
  const { image, read, holders, isKept } = typeof source === "string"
    ? await pull(deploy)
    : await open(source, deploy, cleanup);
  const { digest, layers } = image;
  const bytes = layerBytes(layers);
  const version = digest === plan.live?.image?.digest ? "unchanged" : digest;
  session.facts["image"] = { source: image.source, digest, bytes };
  session.sayDetail(
    `Image ${image.source}: ${counted(layers.length, "layer")}, ${formatBytes(bytes)}, ${version}`,
  );
  return {
    image,
    holders,
    isKept,
    addTo(packed) {
      const manifest = withLayers(packed, layers);
      // Adding layers rewrites the manifest's index, whose hash is `files.id`. The upload reads
      // each object by its hash (`wanted[0]`): that index, a layer, or one of the original objects.
      const index = manifest.objects.get(manifest.files.id) as Uint8Array;
      return {
        ...packed,
        ...manifest,
        read: (wanted) =>
          wanted[0] === manifest.files.id ? [index] : read(wanted[0]) ?? packed.read(wanted),
      };
    },
  };
}

type LocatedImage = ArchivedImage & Pick<PreparedImage, "holders" | "isKept">;

async function pull(deploy: PlannedDeploy): Promise<LocatedImage> {
  const { session, isDryRun } = deploy;
  const { member, reply } = await askHolders<PullResult>(isDryRun ? "resolve" : "pull", deploy);
  const { image, pulledBytes, isKept = false } = reply;
  session.facts["pull"] = { member: member.name, bytes: pulledBytes };
  if (pulledBytes > 0) session.say(`Pulled ${formatBytes(pulledBytes)} on ${member.name}`);
  // `isKept` means that the live release's image was reused without looking up its tag. A source
  // with "@" names a digest, so it has no newer image.
  if (isKept && !image.source.includes("@")) {
    session.sayDetail("With volumes, a tag keeps its image; --pull looks for a newer one");
  }
  // Pulled layers are not on this machine. The upload asks for one only if the member has lost it.
  const read = (hash: string) => {
    if (!new Map(image.layers).has(hash)) return undefined;
    throw new ClusterError(
      "STORE_FAILED",
      `${member.name} has lost a layer since the pull: deploy again`,
    );
  };
  return { image, read, holders: [member], isKept };
}

async function open(
  source: Exclude<ImageSource, string>,
  deploy: PlannedDeploy,
  cleanup: AsyncDisposableStack,
): Promise<LocatedImage> {
  const { reply: architecture } = await askHolders<string>("architecture", deploy);
  const options = { ...deploy, app: deploy.plan.app, architecture, cleanup };
  const archive = await openLocalImage(source, options);
  if (source.dockerfile === undefined && deploy.plan.image?.siblings !== undefined) {
    await verifyLayers(archive, deploy.session.signal);
  }
  return { ...archive, holders: deploy.holders, isKept: false };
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
  // the programs.
  const rank = ({ programs }: Member) => programs.length > 0 ? 0 : 1;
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
  { session, context, request, refresh, login, sameAs = [] }: PlannedDeploy,
): Promise<unknown> {
  const body: ImageRequest = {
    op,
    member: member.id,
    plan: request,
    refresh,
    ...login && { login },
    ...sameAs.length > 0 && { sameAs },
  };
  const call = { service: IMAGES_SERVICE, body: body as unknown as Json };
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
