/** Keeps an application from the versions of Muster that would misread it. */
import type { Capability } from "../../core/mod.ts";
import { COMPENSATION_GATE } from "../../queues/mod.ts";
import type { TableKind } from "../../state/store/mod.ts";
import { type FieldVersion, versionedFields } from "../../workers/configuration/mod.ts";
import { APP_FIELDS_GATE } from "../app_table.ts";
import { type Application, APPLICATION_FIELDS, needsIsolation } from "../files/mod.ts";
import { type AppRecord, releaseOf, rolloutOf } from "../records.ts";

/** For each version, a capability and a gate that it has, and that the version before it lacks. */
const VERSIONS: Record<FieldVersion, { capability: Capability; gate: TableKind }> = {
  // This version has no gate for applications. A new one would end rollback to it as well.
  "0.4.0": { capability: "operations", gate: COMPENSATION_GATE },
  "0.5.0": { capability: "apps-0.5", gate: APP_FIELDS_GATE },
};

/** What any master must support for an application, each with the field that needs it. */
export function capabilitiesFor(application: Application): [Capability, string][] {
  return versionedFields(APPLICATION_FIELDS, application).map(({ path, since }) => [
    VERSIONS[since].capability,
    `${path.length === 1 ? "A top-level " : ""}"${path.at(-1)}"`,
  ]);
}

/** The gates that make a version stop with `NEWER_CLUSTER` if it could not run this record. */
export function gatesFor(record: AppRecord): Set<TableKind> {
  const applications = [record.live, rolloutOf(record)?.to ?? null]
    .flatMap((target) => releaseOf(record, target)?.application ?? []);
  const versions = applications.flatMap((each) => versionedFields(APPLICATION_FIELDS, each))
    .map(({ since }) => since);
  if (record.volumes !== undefined || applications.some(needsIsolation)) versions.push("0.4.0");
  if (record.placements !== undefined) versions.push("0.5.0");
  return new Set(versions.map((version) => VERSIONS[version].gate));
}
