/**
 * The choices that a Compose project's first deploy makes for an application, and later ones keep:
 * whether it runs as its image's users, and with its images' own health checks. They are read back
 * from its releases and volumes.
 */
import { type Application, hasImageUsers } from "./config/mod.ts";
import { asksForImageCheck, type StoredChoices } from "./protocol/mod.ts";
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
