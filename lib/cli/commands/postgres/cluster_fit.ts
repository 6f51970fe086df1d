/**
 * Adapts the options from which a PostgreSQL server's `services.json` is generated to the cluster's
 * members: to their memory, and to their version of Muster.
 */
import { ClusterError, type JsonObject, type NodeId } from "../../../base/core/mod.ts";
import { readMemberMetrics, readMembersView } from "../../../base/wire/mod.ts";
import type { DeployPlan } from "../../../hosting/apps/protocol/mod.ts";
import { applicationOf, type TemplateOptions } from "../../../hosting/postgres/mod.ts";
import type { AppSession } from "../apps/mod.ts";
import { HOST_MEMORY_MS, HOST_MEMORY_STEP_MEGABYTES } from "../../limits.ts";

/**
 * Adds `hostMegabytes`, the memory of the smallest eligible host, and `hasArchive`, which turns on
 * WAL archiving. To learn whether all members support archiving, it has the master plan a deploy
 * with it, and warns if they do not.
 */
export async function fitToCluster(
  session: AppSession,
  options: TemplateOptions,
): Promise<TemplateOptions> {
  const planWith = (hasArchive: boolean): Promise<DeployPlan> => {
    const application = applicationOf({ ...options, hasArchive }) as unknown as JsonObject;
    return session.ask({ op: "plan", application, approve: [] });
  };
  const archiving = await planWith(true).catch((error) => {
    if (!isTooOld(ClusterError.from(error))) throw error;
  });
  const plan = archiving ?? await planWith(false);
  if (archiving === undefined) {
    session.warn([
      `${options.name} cannot be restored to a point in time: upgrade all members, then run ` +
      `muster postgres update ${options.name}`,
    ]);
  }
  const hostMegabytes = await smallestHost(session, await eligibleHosts(session, plan, options));
  return { ...options, hasArchive: archiving !== undefined, hostMegabytes };
}

/**
 * Whether a plan has failed because a member does not support archives. A current master lists such
 * members in `missing`. An old master rejects the field, and only its message shows that.
 */
function isTooOld({ code, details, message }: ClusterError): boolean {
  return (code === "NOT_READY" && details?.["missing"] !== undefined) ||
    message.includes("archive is not a known");
}

/** The members that could get a replica. The plan of a new server places only the first one. */
export async function eligibleHosts(
  { client, signal }: AppSession,
  plan: DeployPlan,
  { on }: Pick<TemplateOptions, "on">,
): Promise<NodeId[]> {
  const answer = await client.request({ type: "members" }, { timeoutMs: HOST_MEMORY_MS, signal });
  const matching = readMembersView(answer).members.filter(({ tags }) =>
    Object.entries(on).every(([key, value]) => tags[key] === value)
  );
  return plan.members.filter(({ isTrusted, isAway }) => isTrusted && !isAway)
    .map(({ id }) => id).filter((id) => matching.some((member) => member.id === id));
}

/** The least memory, in megabytes, that these members report. */
async function smallestHost(
  session: AppSession,
  ids: readonly NodeId[],
): Promise<number | undefined> {
  const answers = await Promise.allSettled(ids.map((id) => memoryBytesOf(session, id)));
  const sizes = answers.flatMap((each) => each.status === "fulfilled" ? each.value : []);
  if (sizes.length === 0) return undefined;
  const steps = Math.ceil(Math.min(...sizes) / 2 ** 20 / HOST_MEMORY_STEP_MEGABYTES);
  return steps * HOST_MEMORY_STEP_MEGABYTES;
}

/** A member's memory, as an array of one number; empty if the member does not report it. */
async function memoryBytesOf({ client }: AppSession, node: NodeId): Promise<number[]> {
  const body = { usage: "host" };
  const call = { service: "muster.metrics", node, body, timeoutMs: HOST_MEMORY_MS };
  const { samples } = readMemberMetrics(await client.call(call));
  return samples.filter(({ name }) => name === "muster_host_memory_bytes")
    .map(({ value }) => Number(value));
}
