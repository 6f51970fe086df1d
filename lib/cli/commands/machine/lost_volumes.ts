/** Decides what replaces the volumes that are lost with a member, and describes that. */
import { formatAge, isoTime } from "../../../base/core/mod.ts";
import type { MemberView } from "../../../base/wire/mod.ts";
import { timeOfCopyId, type VolumeView } from "../../../hosting/apps/protocol/mod.ts";
import type { BackupStatus } from "../../../hosting/backups/protocol/mod.ts";
import { formatBytes } from "../../terminal/mod.ts";

/** Files that can replace a lost volume. A `copy` is a directory left by a move or restore. */
export interface Source {
  readonly kind: "standby" | "backup" | "copy";
  /** Describes them for the operator, with their age. */
  readonly text: string;
  /** When the backup began, or when the copy was last in use, in Unix milliseconds. */
  readonly at?: number | undefined;
  /** For a backup: until when the database's WAL archive has later writes. */
  readonly archivedUntil?: number;
  /** The arguments of `muster volume` that put them in place. */
  readonly words: readonly string[];
}

/** A volume whose current files are on a member that is down. */
export interface LostVolume {
  readonly volume: VolumeView;
  readonly sources: readonly Source[];
  /** Absent if there is no source, or the operator must choose. */
  readonly chosen?: Source | undefined;
  /** Why the operator must choose. */
  readonly doubt?: string;
}

/** When volumes were backed up; `undefined` if backups are not set up. */
type Backups = Pick<BackupStatus, "now" | "volumes" | "archives"> | undefined;

/** Whether only this member, which is down or removed, has a volume's current files. */
export function isLostWith(
  { id, removed }: Pick<MemberView, "id" | "removed">,
  { kind, path, copies, replication }: VolumeView,
): boolean {
  // A replicated volume forgets a removed member, so one without replicas was lost with it.
  if (replication?.copies.length === 0) return Boolean(removed) && path !== null;
  const isOnlyCopy = kind === "single" || replication?.copies.length === 1;
  return isOnlyCopy && copies.some(({ member, state }) => member.id === id && state === "away");
}

/** Chooses the newest source for each lost volume, if that can be known. */
export function chooseSources(volumes: readonly VolumeView[], backups: Backups): LostVolume[] {
  return volumes.map((volume) => {
    const standby = standbySource(volume);
    const backup = backupSource(volume, backups);
    const copies = copySources(volume);
    const sources = [standby, backup, ...copies].filter((each) => each !== undefined);
    // A standby takes over all of an application's volumes, or none.
    const prefersStandby = volumes.some((each) =>
      each.app === volume.app && each.standby && !isBackupNewer(each, backups)
    );
    if (standby && prefersStandby) return { volume, sources, chosen: standby };
    const doubt = standby ? undefined : standbyDoubt(volume) ?? copyDoubt(sources);
    return doubt ? { volume, sources, doubt } : { volume, sources, chosen: backup ?? copies[0] };
  });
}

function standbySource(volume: VolumeView): Source | undefined {
  const { member, state, problem, isPromotable, ageMs = null } = volume.standby ?? {};
  const takesOver = state === "taking-over" || (state === "ready" && problem === undefined);
  if (!member || !(isPromotable || takesOver)) return undefined;
  const age = ageMs === null ? "of unknown age" : `${formatAge(ageMs)} old`;
  return {
    kind: "standby",
    text: `the standby on ${member.name}, ${age}`,
    words: ["adopt", titleOf(volume), member.name],
  };
}

function backupSource(volume: VolumeView, backups: Backups): Source | undefined {
  const ageMs = backupAgeMs(volume, backups);
  if (backups === undefined || ageMs === Infinity) return undefined;
  const at = backups.now - ageMs;
  const archive = backups.archives?.find((each) =>
    `${each.app}/${each.volume}` === titleOf(volume)
  );
  const archivedUntil = archive?.periods.at(-1)?.to ?? 0;
  return {
    kind: "backup",
    at,
    ...archivedUntil > at && { archivedUntil },
    text: `the backup of ${isoTime(at)}, ${formatAge(Math.max(0, ageMs))} old`,
    words: ["restore", titleOf(volume)],
  };
}

/** The unused directories that moves, restores and failovers have left on other members. */
function copySources(volume: VolumeView): Source[] {
  const unused = volume.copies.filter(({ state }) => state === "old" || state === "unclaimed")
    .map((copy) => {
      const at = copy.state === "old" ? volume.movedAt : undefined;
      return { ...copy, at, label: `${copy.state} copy`, flags: ["--previous"] };
    });
  const previous = (volume.previousCopies ?? []).map((copy) => {
    const at = timeOfCopyId(copy.id);
    return { ...copy, at, label: `previous copy ${copy.id}`, flags: ["--copy", copy.id] };
  });
  return [...unused, ...previous].map(({ member, bytes, at, label, flags }) => {
    const size = bytes === null ? "" : ` (${formatBytes(bytes)})`;
    const age = at ? `from ${isoTime(at)} or earlier` : "of unknown age";
    return {
      kind: "copy",
      at,
      text: `the ${label} on ${member.name}${size}, ${age}`,
      words: ["adopt", titleOf(volume), member.name, ...flags],
    };
  });
}

/** `Infinity` if the volume has no backup. */
function backupAgeMs({ app, name }: VolumeView, backups: Backups): number {
  const at = backups?.volumes.find((each) => each.app === app && each.name === name)?.backedUpAt;
  return backups && at ? backups.now - at : Infinity;
}

/**
 * Whether the backup is a better source than the standby. That choice exists only for a standby
 * that waits to be promoted by hand: any other takes over by itself.
 */
function isBackupNewer(volume: VolumeView, backups: Backups): boolean {
  const { isPromotable = false, ageMs } = volume.standby ?? {};
  return isPromotable && backupAgeMs(volume, backups) < (ageMs ?? 0);
}

/** The operator must choose if a standby may have the newest files, but cannot be promoted now. */
function standbyDoubt({ standby }: VolumeView): string | undefined {
  if (!standby?.member || (standby.state === "filling" && standby.ageMs === null)) return undefined;
  return `its standby on ${standby.member.name} may have the newest files, but cannot take over ` +
    `now (${standby.problem ?? standby.state})`;
}

/**
 * The operator must choose among several sources, unless one is a backup that is newer than every
 * copy. A copy that was in use after the backup, as before a recent move, has later writes.
 */
function copyDoubt([first, ...others]: readonly Source[]): string | undefined {
  const isOlder = ({ at = Infinity }: Source) => first?.kind === "backup" && at <= (first.at ?? 0);
  return others.every(isOlder) ? undefined : "it is not known which is the newest";
}

/** Says what becomes of a volume, and what else is possible. */
export function lostVolumeLines({ volume, sources, chosen, doubt }: LostVolume): string[] {
  const title = titleOf(volume);
  const alternatives = sources.filter((each) => each !== chosen)
    .map((each) => `  ${chosen ? "or " : ""}for ${each.text}: ${commandOf(each)}`);
  if (chosen !== undefined) {
    const heading = `${title} gets ${chosen.text}. Later writes are lost`;
    const replay = chosen.archivedUntil === undefined ? [] : [
      `  its archive has those until ${isoTime(chosen.archivedUntil)}: afterward, run ` +
      `muster postgres restore ${volume.app} APP --at latest for each database`,
    ];
    return [heading, `  with: ${commandOf(chosen)}`, ...replay, ...alternatives];
  }
  if (doubt !== undefined) return [`${title} needs your choice: ${doubt}`, ...alternatives];
  const heading = `${title} has no standby, copy or known backup. All of it is lost`;
  if (volume.path === null) return [heading, `  to forget it: muster volume delete ${title}`];
  return [
    `${heading}, and ${volume.app} stays stopped`,
    `  to start it empty: muster undeploy ${volume.app}, muster volume delete ${title}, and ` +
    "deploy it again",
  ];
}

/** The command that uses a source. */
export function commandOf({ words }: Source): string {
  return `muster volume ${words.join(" ")}`;
}

/** `APP/NAME`. */
export function titleOf({ app, name }: VolumeView): string {
  return `${app}/${name}`;
}
