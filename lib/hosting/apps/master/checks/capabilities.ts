/** Keeps an application from the versions of Muster that would misread it. */
import {
  CAPABILITIES_TAG,
  capabilitiesIn,
  type Capability,
  ClusterError,
  isLive,
  supersededOf,
} from "../../../../base/core/mod.ts";
import type { MembershipService } from "../../../../cluster/membership/mod.ts";
import { COMPENSATION_GATE } from "../../../../messaging/queues/mod.ts";
import type { TableKind } from "../../../../cluster/state/store/mod.ts";
import { type FieldVersion, versionedFields } from "../../../workers/configuration/mod.ts";
import {
  APP_FIELDS_0_6_GATE,
  APP_FIELDS_0_7_GATE,
  APP_FIELDS_0_8_GATE,
  APP_FIELDS_GATE,
  APP_TABLE,
} from "../../app_table.ts";
import { copiedVolume } from "../../copies/mod.ts";
import { type Application, APPLICATION_FIELDS, needsIsolation } from "../../config/mod.ts";
import { staticDirectories } from "../../files/mod.ts";
import type { AppDependencies } from "../../dependencies.ts";
import type { AppRequest } from "../../protocol/mod.ts";
import { type AppRecord, releaseOf, rolloutOf } from "../../records.ts";
import { servicesOf } from "./neighbors.ts";
import type { Roster } from "../members/mod.ts";

/** For each version, a capability and a gate that it has, and that the version before it lacks. */
const VERSIONS: Record<FieldVersion, { capability: Capability; gate: TableKind }> = {
  // This version has no gate for applications. A new one would end rollback to it as well.
  "0.4.0": { capability: "operations", gate: COMPENSATION_GATE },
  "0.5.0": { capability: "apps-0.5", gate: APP_FIELDS_GATE },
  "0.6.0": { capability: "apps-0.6", gate: APP_FIELDS_0_6_GATE },
  "0.7.0": { capability: "apps-0.7", gate: APP_FIELDS_0_7_GATE },
  "0.8.0": { capability: "apps-0.8", gate: APP_FIELDS_0_8_GATE },
};

/**
 * The capabilities that are required even of approved non-voters and of members that are down, and
 * that a rollback checks as well as a deploy.
 */
const STRICT: readonly Capability[] = ["apps-0.5", "apps-0.6", "apps-0.7", "apps-0.8"];

/** The operations that store nothing. */
const READS: readonly AppRequest["op"][] = [
  "list",
  "show",
  "variables",
  "project",
  "follow",
  "volumes",
  "drain-status",
  "leftovers",
  "link-users",
];

/** What any master must support for an application, each with the field that needs it. */
export function capabilitiesFor(application: Application): [Capability, string][] {
  const needed = versionedFields(APPLICATION_FIELDS, application)
    .map(({ path, since }): [Capability, string] => [
      VERSIONS[since].capability,
      `${path.length === 1 ? "A top-level " : ""}"${path.at(-1)}"`,
    ]);
  if (sharesService(application)) needed.push(["apps-0.5", "A service of several programs"]);
  if (servesRoot(application)) needed.push(["apps-0.6", '"static": "."']);
  return needed;
}

function servesRoot(application: Application): boolean {
  return staticDirectories(application).includes(".");
}

function sharesService(application: Application): boolean {
  const services = servicesOf(application);
  return new Set(services).size < services.length;
}

/** The gates that make a version stop with `NEWER_CLUSTER` if it could not run this record. */
export function gatesFor(record: AppRecord): Set<TableKind> {
  const applications = [record.live, rolloutOf(record)?.to ?? null]
    .flatMap((target) => releaseOf(record, target)?.application ?? []);
  const versions = applications.flatMap((each) => versionedFields(APPLICATION_FIELDS, each))
    .map(({ since }) => since);
  if (record.volumes !== undefined || applications.some(needsIsolation)) versions.push("0.4.0");
  if (record.placements !== undefined || record.maintenance || applications.some(sharesService)) {
    versions.push("0.5.0");
  }
  if (applications.some(servesRoot) || copiedVolume(record)) versions.push("0.6.0");
  const volumes = Object.values(record.volumes ?? {});
  if (
    record.redirect || volumes.some((each) => each.hasImageUsers || each.replacement?.conversion)
  ) {
    versions.push("0.8.0");
  }
  return new Set(versions.map((version) => VERSIONS[version].gate));
}

/** Refuses what the version of a member would misread. */
export class MemberVersions {
  readonly #membership: MembershipService;
  readonly #roster: Roster;

  constructor(membership: MembershipService, roster: Roster) {
    this.#membership = membership;
    this.#roster = roster;
  }

  /** The names of the members that lack a capability. */
  lacking(capability: Capability, approved: AppRecord["approved"] = []): string[] {
    // An older member keeps its instances, even of what becomes a singleton. So for the fields of
    // 0.5.0 the approved members count too, and those that were last seen with an older version.
    const isStrict = STRICT.includes(capability);
    const others = new Set(isStrict ? approved.map(({ id }) => id) : []);
    const members = this.#membership.members();
    const replaced = supersededOf(members);
    return members
      .filter(({ id, state, removed, tags, services }) =>
        (isLive(state) ||
          (isStrict && !removed && !replaced.has(id) && CAPABILITIES_TAG in tags)) &&
        !capabilitiesIn(tags, services).includes(capability) &&
        (this.#roster.isTrusted(id) || others.has(id))
      ).map(({ name }) => name);
  }

  /** Throws `NOT_READY`, naming the members that lack a capability. */
  check(
    capability: Capability,
    whatNeeds: string,
    approved: AppRecord["approved"] = [],
  ): void {
    const missing = this.lacking(capability, approved);
    if (missing.length === 0) return;
    const countsApproved = STRICT.includes(capability) && approved.length > 0;
    const which = countsApproved ? "may vote or is approved" : "may vote";
    const reason = `${whatNeeds} this version on every member that ${which}: upgrade or remove`;
    throw new ClusterError("NOT_READY", `${reason} ${missing.join(", ")}`, {
      retryable: false,
      details: { missing },
    });
  }

  /**
   * Refuses a request while a member that could become the master is too old for deploys. The Raft
   * log checks versions itself, but the etcd backend does not. Once applications exist, requests
   * that only read them always pass.
   */
  checkRequest({ op }: AppRequest, hasApps: boolean, { log }: AppDependencies["state"]): void {
    // Reads skip this check. A replica that is down counts as too old, and `muster remove` has to
    // list the volumes before it can remove that replica.
    if (!READS.includes(op)) log?.checkKnown(APP_TABLE);
    // After the first deploy, an older member gets no Raft log, and so cannot become the master.
    // The versions in gossip could then only cause a needless refusal.
    if (hasApps && (log !== undefined || (op !== "plan" && op !== "deploy"))) return;
    this.check("deploys", "Deploys need");
  }

  /** Checks every field of a new release. */
  checkDeployable(application: Application, { approved }: AppRecord): void {
    for (const [capability, field] of capabilitiesFor(application)) {
      this.check(capability, `${field} needs`, approved);
    }
  }

  /** Checks a stored release against the members that came or were approved after its deploy. */
  checkReadable(application: Application, { approved }: AppRecord): void {
    for (const [capability, field] of capabilitiesFor(application)) {
      // For compatibility, the fields of earlier versions are checked only in a deploy.
      if (STRICT.includes(capability)) this.check(capability, `${field} needs`, approved);
    }
  }

  checkMaintenance({ approved }: AppRecord): void {
    this.check("apps-0.5", "Maintenance needs", approved);
  }

  checkChosenHolder({ approved }: AppRecord): void {
    const whatNeeds = "A volume whose programs match several members needs";
    this.check("apps-0.5", whatNeeds, approved);
  }
}
