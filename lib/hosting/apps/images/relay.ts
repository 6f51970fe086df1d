/**
 * Handles a deploy's request to pull a container image. It has the master authorize the request,
 * decides whether to keep the live release's image even if its tag has moved, and passes the work
 * to a member.
 */
import { ClusterError, lacksAdmin, needToDeploy } from "../../../base/core/mod.ts";
import type { MemberCalls, ServedCall } from "../../../base/rpc/mod.ts";
import { STREAM_TIMEOUT_MS } from "../../../base/streams/mod.ts";
import {
  asWritten,
  imageFor,
  imageSourceName,
  parseReference,
  readApplication,
} from "../config/mod.ts";
import { PULL_SERVICE, type PullOrder } from "../data_services.ts";
import {
  type AppRequest,
  type DeployPlan,
  type ImageRequest,
  IMAGES_SERVICE,
  type PullResult,
  usesImageCheck,
} from "../protocol/mod.ts";
import { checkImageRecord } from "./record_shape.ts";

/**
 * Checks an operator's request for an image, and forwards it to the member that it names. That
 * member streams its progress back to the operator.
 *
 * @param askMaster sends a request with the operator's rights, so that the master refuses an
 * application that the operator may not deploy.
 */
export async function relayImageRequest(
  members: MemberCalls,
  askMaster: (request: AppRequest<"plan">) => Promise<DeployPlan>,
  request: ImageRequest,
  { pipe, rights, signal }: ServedCall,
): Promise<PullResult | string> {
  const { op, member, plan: planRequest, refresh = false } = request;
  const { login, program, digest, fetched, downloadsNew, sameAs = [] } = request;
  if (pipe === undefined) {
    throw new ClusterError("BAD_REQUEST", `${IMAGES_SERVICE.name} is a stream`);
  }
  const plan = await askMaster({ ...planRequest, op: "plan" });
  // The members that can pull, or supply stored layers: those that are up and allowed to vote.
  const holders = plan.members
    .filter(({ isTrusted, isAway }) => isTrusted && !isAway)
    .map(({ id }) => id);
  if (!holders.includes(member)) {
    throw new ClusterError("UNAVAILABLE", "That member is away, or may not vote");
  }
  const send = (order: PullOrder | null) =>
    PULL_SERVICE.call(
      order,
      (service, body) =>
        members.call(member, { service, body, pipe, signal, timeoutMs: STREAM_TIMEOUT_MS }),
    );
  if (op === "architecture") return await send(null);
  const application = readApplication(asWritten(planRequest.application));
  const source = imageFor(application, program)?.source;
  if (typeof source !== "string") {
    throw new ClusterError("BAD_REQUEST", `${plan.app} has no image from a registry`);
  }
  // The operator could deploy any record anyway, so this one only has to be well-formed.
  if (fetched !== undefined) checkImageRecord(fetched, "fetched");
  const { live, liveOthers = [], loginVersion, siblings = [], ...former } = plan.image ?? {};
  const undeployedDigest = former.undeployedDigests?.[program ?? ""] ?? former.undeployedDigest;
  // A tag may name a newer image by now, which could migrate a volume's data on its first start. An
  // application with volumes therefore keeps its image until `--pull` sets `refresh`.
  const hasDigest = parseReference(source).digest !== undefined;
  if (undeployedDigest && !hasDigest && !refresh) {
    const reason = `${plan.app} has volumes from before its undeploy, and ${source} may be a ` +
      "newer image by now: deploy with --pull, or deploy the image that ran last " +
      `(${undeployedDigest}) by its digest or from its archive`;
    throw new ClusterError("BAD_REQUEST", reason);
  }
  const isPinned = application.volumes !== undefined || hasDigest;
  // The live image is found by its reference, not by program, so a renamed program keeps it too.
  const image = [live, ...liveOthers].find((each) => each?.source === imageSourceName(source));
  const keepsLiveImage = isPinned && !refresh && image !== undefined;
  // `needsIsolation` means that a non-admin deployed the live release, and could have recorded any
  // layers under its digest. An admin's deploy asks the registry again instead of trusting them.
  const isDoubtful = plan.live?.needsIsolation === true && !lacksAdmin(rights);
  // The member skips the download of layers that related applications have: other environments of
  // this one (`siblings`), and those that have just pulled the same image (`sameAs`). A manifest
  // can name any private layer's digest, so only applications that the operator may deploy count.
  const deployable = [...siblings, ...sameAs].filter((app) =>
    rights?.allows(needToDeploy({ app })) ?? true
  );
  return await send({
    app: plan.app,
    reference: source,
    loginVersion,
    ...login !== undefined && { login },
    ...digest !== undefined && { digest },
    known: [...fetched ? [fetched] : [], ...image && !isDoubtful ? [image] : []],
    isDryRun: op === "resolve",
    ...downloadsNew && { downloadsNew },
    ...usesImageCheck(application) && { recordsCheck: true },
    ...deployable.length > 0 && { siblings: deployable },
    ...keepsLiveImage && plan.live &&
      { kept: { image, files: plan.live.files, holders, isDoubtful } },
  });
}
