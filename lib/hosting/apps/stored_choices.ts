/**
 * The choices that a Compose project's first deploy makes for an application, and later ones keep:
 * whether it runs as its image's users, and with its images' own health checks. They are read back
 * from its releases and volumes.
 */
import { ClusterError } from "../../base/core/mod.ts";
import { type Application, hasImageUsers } from "./config/mod.ts";
import { asksForImageCheck, isAnyChosen, type StoredChoices } from "./protocol/mod.ts";
import { type AppRecord, hasVolumes, releaseOf } from "./records.ts";

/** The choices that a file makes. */
export function choicesIn(application: Application): StoredChoices {
  const checks = Object.entries(application.programs)
    .map(([name, entry]) => [name, asksForImageCheck(entry)]);
  return { hasImageUsers: hasImageUsers(application), imageChecks: Object.fromEntries(checks) };
}

/** An application's choices so far; `undefined` if it is new. */
export function storedChoicesOf(record: AppRecord): StoredChoices | undefined {
  if (record.live === null && !hasVolumes(record)) return undefined;
  // A first deploy that has failed leaves its release, and its volumes.
  const application = (releaseOf(record, record.live) ?? record.releases[0])?.application;
  const chosen = application ? choicesIn(application) : record.undeployedChoices;
  // A conversion or a restore changes a volume's `hasImageUsers` before any release does.
  const volumes = Object.entries(record.volumes ?? {}).filter(([name, { kind }]) =>
    kind !== "source" && (!application || Object.hasOwn(application.volumes ?? {}, name))
  );
  return {
    hasImageUsers: volumes.length > 0
      ? volumes.some(([, volume]) => volume.hasImageUsers)
      : chosen?.hasImageUsers ?? false,
    imageChecks: chosen?.imageChecks ?? {},
  };
}

/** Refuses a deploy that would drop all stored choices, as one by a CLI before 0.8.0 does. */
export function checkChoicesKept(record: AppRecord, application: Application): void {
  const stored = storedChoicesOf(record);
  if (stored === undefined || !isAnyChosen(stored) || isAnyChosen(choicesIn(application))) return;
  throw new ClusterError(
    "NOT_SUPPORTED",
    `${record.name} has its image's users or health check, which this version of the muster ` +
      "command would turn off: deploy with 0.8.0 or later",
  );
}
