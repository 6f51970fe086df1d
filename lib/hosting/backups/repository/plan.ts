import { ClusterError, isoTime } from "../../../base/core/mod.ts";
import type { RestorePlan } from "../protocol/mod.ts";
import {
  historyOf,
  kindOf,
  lastCopy,
  releasePart,
  type Run,
  runView,
  type Snapshot,
  tagged,
  taggedNumber,
  volumePart,
} from "./catalog.ts";
import type { Manifest, RecoveryOrder } from "./manifest.ts";
import { tornWarnings } from "./selection.ts";

/** The snapshots that a restored cluster fetches. What its run missed comes from an earlier one. */
interface RecoverySources {
  /** The applications whose live release is in the repository. */
  readonly releases: (Manifest["releases"][number] & { snapshot: Snapshot })[];
  /** The volumes that are. */
  readonly volumes: (Manifest["volumes"][number] & { snapshot: Snapshot; from: Run })[];
}

/** Finds the files of a run's applications. */
function sourcesOf(runs: readonly Run[], run: Run, manifest: Manifest): RecoverySources {
  const history = historyOf(runs, [...manifest.ancestors, { ...run, run: run.number }]);
  return {
    releases: manifest.releases.flatMap((release) => {
      const snapshot = history.flatMap(({ parts }) => parts.get(releasePart(release.app)) ?? [])
        .findLast((each) => tagged(each, "files")[0] === release.files);
      return snapshot ? { ...release, snapshot } : [];
    }),
    volumes: manifest.volumes.flatMap((volume) => {
      const part = volumePart(volume.app, volume.name);
      const found = lastCopy(history, part, volume.id);
      const snapshot = found?.parts.get(part);
      return found && snapshot ? { ...volume, snapshot, from: found } : [];
    }),
  };
}

/** What a cluster that is restored from a run must fetch. */
export function recoveryOf(
  runs: readonly Run[],
  run: Run,
  manifest: Manifest,
  mapping: ReadonlyMap<string, string>,
): Omit<RecoveryOrder, "access"> {
  const { releases, volumes } = sourcesOf(runs, run, manifest);
  return {
    from: { cluster: run.cluster, run: run.number },
    releases: releases.map(({ app, files, snapshot }) => ({ app, files, snapshot: snapshot.id })),
    volumes: volumes.map(({ app, name, holder, snapshot }) => ({
      app,
      name,
      snapshot: snapshot.id,
      bytes: taggedNumber(snapshot, "bytes"),
      ...kindOf(snapshot),
      holder: holder.id,
      member: mapping.get(holder.name) ?? holder.name,
    })),
  };
}

/** Says what a restore of a run brings back, and what it does not. */
export function restorePlan(
  runs: readonly Run[],
  run: Run,
  manifest: Manifest,
  mapping: ReadonlyMap<string, string>,
  skipped?: string,
): RestorePlan {
  const { members, missed, leftOut, notes } = manifest;
  const names = new Set(
    [...members, ...manifest.volumes.map(({ holder }) => holder)].map(({ name }) => name),
  );
  const unknown = mapping.keys().find((name) => !names.has(name));
  if (unknown !== undefined) {
    const reason = `--map: the backup has no member ${unknown}, only ${[...names].join(", ")}`;
    throw new ClusterError("BAD_REQUEST", reason);
  }
  const { releases, volumes } = sourcesOf(runs, run, manifest);
  const fallbackOf = (part: string) => {
    const volume = volumes.find(({ snapshot }) => snapshot.part === part);
    if (volume) return `Its copy of ${isoTime(volume.from.startedAt)} is used`;
    const isFound = releases.some(({ snapshot }) => snapshot.part === part);
    return isFound ? "An earlier backup has the same files" : "It is not restored";
  };
  const reasonOf = (part: string) =>
    missed.find((each) => each.part === part)?.reason ?? skipped ?? "its snapshot has been deleted";
  const archived = volumes.filter(({ snapshot }) => tagged(snapshot, "span").length > 0);
  return {
    run: runView(run),
    members,
    volumes: volumes.map(({ app, name, holder, from: { startedAt: backedUpAt } }) => (
      { app, name, member: mapping.get(holder.name) ?? holder.name, backedUpAt }
    )),
    ...archived.length > 0 && { archived: archived.map(({ app }) => app) },
    warnings: [
      ...skipped ? [`There may be a later backup: ${skipped}`] : [],
      ...run.missed.map((part) =>
        `This backup is partial, and lacks ${
          run.parts.has(part) ? "one moment of " : ""
        }${part}: ` +
        `${reasonOf(part)}. ${fallbackOf(part)}`
      ),
      ...volumes.flatMap(({ from, snapshot }) => tornWarnings(from, snapshot.part)),
      ...volumes.flatMap(({ app, name, snapshot }) => {
        const own = taggedNumber(snapshot, "release");
        const live = manifest.releases.find((each) => each.app === app)?.release ?? own;
        return own === 0 || own === live
          ? []
          : `The copy of ${app}/${name} is from release ${own}, and release ${live} is restored`;
      }),
      ...volumes.filter(({ snapshot }) => kindOf(snapshot).hasImageUsers).map(({ app, name }) =>
        `${app}/${name} is for "users": "image", so it waits until its member has --isolate and ` +
        "--user-pool, which muster machine sets up"
      ),
      ...releases.filter(({ snapshot }) => tagged(snapshot, "unverified").length > 0).map((
        { app },
      ) => `This backup may lack the earlier releases of ${app}, which were not verified`),
      ...leftOut.map(({ part, reason }) => `Backups leave out ${part}: ${reason}`),
      ...notes,
    ],
  };
}
