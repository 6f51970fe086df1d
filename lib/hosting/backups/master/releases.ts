import { type AppRecord, releaseOf } from "../../apps/mod.ts";
import type { Saved, SavedReleases } from "../member/mod.ts";
import type { Omission } from "../protocol/mod.ts";
import { isChecked, releasePart, type Snapshot, tagged, tagsOf } from "../repository/mod.ts";
import type { Session } from "./session.ts";

/** What a run knows when it stores an application's releases. */
interface ReleasesRequest {
  readonly record: AppRecord;
  /** The snapshot of the previous run, which is reused if it has them all. */
  readonly known: Snapshot | undefined;
  readonly tags: readonly string[];
  /** The members that fetch and check earlier releases. */
  readonly upgraded: ReadonlySet<string>;
}

/** The snapshot, and the earlier releases that it lacks. */
interface StoredReleases extends Saved {
  readonly missed: Omission[];
  /** Those that no member has, so that the cluster itself cannot roll back to them. */
  readonly leftOut: Omission[];
}

/** Has one member store the live release, and those that are kept for a rollback. */
export async function saveReleases(
  session: Session,
  { record, known, tags, upgraded }: ReleasesRequest,
): Promise<StoredReleases> {
  const { files } = releaseOf(record, record.live) as AppRecord["releases"][number];
  const earlier = record.releases.filter((each) => each.wasLive && each.files.id !== files.id);
  const kept = [files.id, ...earlier.map((each) => each.files.id)];
  const isReusable = known && isChecked(known) && tagged(known, "files")[0] === files.id &&
    kept.every((id) => tagged(known, "kept").includes(id));
  if (isReusable) return { snapshot: known.id, missed: [], leftOut: [] };

  const part = releasePart(record.name);
  const hosts = (await session.dependencies.apps.onMaster()).driver.roster.hosts();
  const present = hosts.filter(({ isPresent }) => isPresent);
  const candidates = present.filter(({ isTrusted }) => isTrusted)
    .sort((a, b) => Number(upgraded.has(b.id)) - Number(upgraded.has(a.id)));
  const outcomeOf = ({ snapshot, lacking }: SavedReleases): StoredReleases => {
    const outcome: StoredReleases = { snapshot, missed: [], leftOut: [] };
    if (lacking === undefined && earlier.length > 0) {
      return { ...outcome, note: "earlier releases may be missing until the members are upgraded" };
    }
    for (const { number, files } of earlier) {
      const lack = lacking?.find(({ id }) => id === files.id);
      if (lack === undefined) continue;
      const isLost = lack.isUnavailable && present.length === hosts.length;
      const omissions = isLost ? outcome.leftOut : outcome.missed;
      omissions.push({ part: `${part}/${number}`, reason: lack.reason });
    }
    return outcome;
  };
  let failure: unknown = "no member that has its files is up";
  for (const host of candidates) {
    const checks = upgraded.has(host.id);
    try {
      const saved = await session.ask(host, {
        op: "save-release",
        app: record.name,
        files,
        tags: [...tags, ...tagsOf({ files: files.id, bytes: files.bytes, ...!checks && { kept } })],
        sources: present.map(({ id }) => id),
        ...checks && { earlier: earlier.map((each) => each.files) },
      }, part);
      return outcomeOf(checks ? saved : { snapshot: saved.snapshot });
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}
