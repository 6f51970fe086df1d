/** The master's checks for operators' requests about a volume with `copies`. */
import { ClusterError } from "../../../../base/core/mod.ts";
import {
  type CopiedVolume,
  copyOf,
  isAhead,
  lossObstacle,
  primaryOf,
  withoutCopy,
} from "../../copies/mod.ts";
import type { AppRequest, CopyView } from "../../protocol/mod.ts";
import type { AppRecord, NamedMember } from "../../records.ts";
import { copyOn, namesOf, type VolumeHost } from "../../volumes/mod.ts";

/**
 * Whether it moves like any volume, as an only copy does. `canRun` says whether the target can run
 * a copy now: the keeper may then be adding one there.
 */
export function movesWithFiles(
  { from }: AppRequest<"move-volume">,
  volume: CopiedVolume,
  copies: readonly CopyView[],
  canRun: boolean,
): boolean {
  const [only, other] = copies;
  // The move begins a generation, for which a standby that was left over needs an adoption.
  if (only === undefined || other !== undefined || only.member.id !== volume.holder?.id) {
    return false;
  }
  if (from !== undefined && from !== only.member.name && from !== only.member.id) return false;
  return volume.copies.wanted === 1 || only.role !== "primary" || !canRun;
}

/** Drops the copy on `from`, so that its number starts empty on `target`. */
export function movedCopy(
  { app, volume: name, from, force }: AppRequest<"move-volume">,
  volume: CopiedVolume,
  copies: readonly CopyView[],
  target: NamedMember,
  canRun: boolean,
): CopiedVolume {
  const refuse = (why: string) => refusal(`Cannot move a copy of ${app}/${name}: ${why}`);
  const source = copies.find(({ member }) => from === member.name || from === member.id);
  const isRepeated = from !== undefined && source === undefined && volume.copies.next === target.id;
  if (isRepeated) return volume;
  if (source === undefined) {
    throw refuse(`name one of ${namesOf(copies.map(({ member }) => member))} with --from`);
  }
  if (!canRun) {
    throw refuse(`${target.name} must be up, not drained, able to vote, and able to run ${app}`);
  }
  if (source.member.id !== target.id && copyOf(volume, target.id)) {
    throw refuse(`${target.name} has one already`);
  }
  if (primaryOf(copies) === undefined) throw refuse("there is no primary to fill the new one");
  if (source.role === "primary") {
    throw refuse(`it is the primary: switch over, or run muster drain ${source.member.name}`);
  }
  const obstacle = lossObstacle(copies, source.member.id);
  if (obstacle !== undefined && !force) throw refuse(`${obstacle}; --force moves it anyway`);
  const without = withoutCopy(volume, source.member.id);
  return { ...without, copies: { ...without.copies, next: target.id } };
}

/** Throws unless the files on `target` may begin a generation. Returns how far each copy got. */
export function checkAdoption(
  { app, volume: name, force }: AppRequest<"adopt-volume">,
  copies: readonly CopyView[],
  { record, hosts, target }: {
    record: AppRecord;
    hosts: readonly VolumeHost[];
    target: VolumeHost;
  },
): string[] {
  const refuse = (why: string) => refusal(`Cannot adopt ${app}/${name}: ${why}`);
  const primary = copies.find(({ role }) => role === "primary");
  if (primary !== undefined) throw refuse(`its primary runs on ${primary.member.name}`);
  const seen = hosts.filter((host) => copyOn(host, { app, name }));
  if (!seen.includes(target)) throw refuse(`${target.name} has no files of it`);
  const positionOn = (host: VolumeHost) => copyOn(host, { app, name })?.position;
  const volume = record.volumes?.[name];
  // After a restore, the members have new ids, and the record may lack a later copy.
  const unseen = new Set(
    copies.map(({ member }) => member)
      .concat(volume?.copies?.hasBegun && volume.holder || [])
      .concat(hosts.filter((host) => host.copies === undefined))
      .map((member) => member.name).filter((each) => !seen.some((host) => host.name === each)),
  );
  const positions = [
    ...seen.map((host) => `${host.name}: ${positionOn(host) ?? "unknown position"}`),
    ...Array.from(unseen, (each) => `${each}: not seen`),
  ];
  const mayBeAhead = (host: VolumeHost) =>
    positionOn(host) === undefined || isAhead(positionOn(host), positionOn(target));
  const rivals = seen.filter((host) => host !== target && mayBeAhead(host)).map(({ name }) => name)
    .concat(...unseen);
  if (force || rivals.length === 0) return positions;
  throw refuse(
    `${rivals.join(", ")} may have later writes (${positions.join("; ")}). Adopt the copy that ` +
      "got furthest, or give up those writes with --force",
  );
}

function refusal(reason: string): ClusterError {
  return new ClusterError("BAD_REQUEST", reason);
}
