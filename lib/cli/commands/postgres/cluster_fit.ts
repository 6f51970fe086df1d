/** Adapts the options of a PostgreSQL server's `services.json` to its hosts. */
import type { NodeId } from "../../../base/core/mod.ts";
import { readMemberMetrics, readMembersView } from "../../../base/wire/mod.ts";
import type { DeployPlan } from "../../../hosting/apps/protocol/mod.ts";
import { applicationOf, type TemplateOptions } from "../../../hosting/postgres/mod.ts";
import type { AppSession } from "../apps/mod.ts";
import { HOST_MEMORY_MS, HOST_MEMORY_STEP_MEGABYTES } from "../../limits.ts";

/** Adds `hostMegabytes`, the memory of the smallest eligible host. */
export async function fitToCluster(
  session: AppSession,
  options: TemplateOptions,
): Promise<TemplateOptions> {
  const application = { ...applicationOf(options) };
  const plan = await session.ask({ op: "plan", application, approve: [] });
  const hostMegabytes = await smallestHost(session, await eligibleHosts(session, plan, options));
  return { ...options, hostMegabytes };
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
