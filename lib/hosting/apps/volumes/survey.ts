import type { Millis, NodeId } from "../../../base/core/mod.ts";
import type { Send } from "../../../base/core/shapes/mod.ts";
import type { MemberCalls } from "../../../base/rpc/mod.ts";
import type { CopyHost } from "../copies/mod.ts";
import { type Application, programsOf } from "../config/mod.ts";
import { type AppRecord, isAdmitted, type NamedMember } from "../records.ts";
import { type VolumeReply, type VolumeRequest, VOLUMES_SERVICE } from "../data_services.ts";
import { isEligible } from "../placement/mod.ts";
import { VOLUME_CALL_MS } from "../limits.ts";
import type { Copy, PreviousCopy, VolumePlace } from "../volume_inventory.ts";
import { parseInventory } from "./replies.ts";

/** A member that accepts deploys. */
export interface VolumeHost extends NamedMember, CopyHost {
  /** They decide which programs are placed on it. */
  readonly tags: Readonly<Record<string, string>>;
  /** Whether it may vote. */
  readonly isTrusted: boolean;
  /** Its directories; absent unless it has answered a survey. */
  readonly copies?: readonly Copy[];
  /** The copies that it has set aside; absent unless it has answered a survey. */
  readonly previous?: readonly PreviousCopy[];
}

/** How members are asked for their directories. */
export interface SurveyOptions {
  /** How long each may take. */
  readonly timeoutMs?: Millis;
  /** Whether they count the sizes afresh. */
  readonly counts?: boolean;
  /** The one application whose directories matter. */
  readonly app?: string | undefined;
}

/** @internal Sends a request to a member. */
export function askMember<Op extends VolumeRequest["op"]>(
  calls: MemberCalls,
  member: NodeId,
  request: VolumeRequest<Op>,
  timeoutMs: Millis = VOLUME_CALL_MS,
): Promise<VolumeReply<Op>> {
  // Parsing drops the fields that are `undefined`, which this member itself would refuse.
  const send: Send = (service, body) =>
    calls.call(member, { service, body: JSON.parse(JSON.stringify(body)), timeoutMs });
  return VOLUMES_SERVICE.call<Op>(request, send);
}

/** Asks the members that are up for their directories, and for the mounts of these applications. */
export function surveyVolumes(
  calls: MemberCalls,
  hosts: readonly VolumeHost[],
  apps: readonly Pick<Application, "name" | "volumes">[],
  { timeoutMs = VOLUME_CALL_MS, counts = false, app }: SurveyOptions = {},
): Promise<VolumeHost[]> {
  const sources = apps.flatMap(({ name: app, volumes = {} }) =>
    Object.entries(volumes).flatMap(([name, { source }]) => source ? { app, name, source } : [])
  );
  const survey = async (host: VolumeHost): Promise<VolumeHost> => {
    const request = {
      op: "inventory",
      sources,
      waitMs: timeoutMs / 2,
      counts,
      ...app && { app },
    } as const;
    return { ...host, ...parseInventory(await askMember(calls, host.id, request, timeoutMs)) };
  };
  return Promise.all(hosts.map((host) => host.isPresent ? survey(host).catch(() => host) : host));
}

/** The previous copies of a volume that a member has reported, newest first. */
export function previousOn({ previous = [] }: VolumeHost, place: VolumePlace): PreviousCopy[] {
  return previous.filter(({ app, name }) => app === place.app && name === place.name);
}

/** A member's directory for a volume, if it has reported one. */
export function copyOn(host: VolumeHost | undefined, place: VolumePlace): Copy | undefined {
  return host?.copies?.find(({ app, name, source }) =>
    app === place.app && name === place.name && source === place.source
  );
}

/** The members that may have an application, and match the `on` of any of its programs. */
export function eligibleHosts(
  record: AppRecord,
  application: Application,
  hosts: readonly VolumeHost[],
): VolumeHost[] {
  const programs = programsOf(application);
  return hosts.filter((host) =>
    isAdmitted(record, host) && programs.some((program) => isEligible(program, host.tags))
  );
}

/** Lists members in a sentence. */
export function namesOf(members: readonly NamedMember[]): string {
  return members.map(({ name }) => name).join(", ");
}
