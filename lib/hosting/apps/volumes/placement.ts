/** Decides, before a rollout, whether its programs would find their data. */
import { badRequest, ClusterError, type NodeId } from "../../../base/core/mod.ts";
import { copiedVolume, newGeneration } from "../copies/mod.ts";
import { hasMigration, type VolumeOptions } from "../config/mod.ts";
import type { Remark, StandbyView } from "../protocol/mod.ts";
import {
  type CopySet,
  holdersOf,
  releaseOf,
  type VolumeRecord,
  type VolumeRecords,
} from "../records.ts";
import { type HomeInput, homeOf, strandedProgram } from "./home.ts";
import { KEPT_VOLUMES } from "./limits.ts";
import type { VolumePlace } from "../volume_inventory.ts";
import type { VolumeRequest } from "../data_services.ts";
import { convertCommand, otherUsersText, ownersFor, suitsUsers } from "./owners.ts";
import { kindOf, named, pathOf } from "./rules.ts";
import { copyOn, eligibleHosts, namesOf, type VolumeHost } from "./survey.ts";
import { copiesOf, problemOf } from "./views.ts";

/** What a rollout needs of its volumes. */
export interface VolumePlan {
  /** The application's volumes from now on. */
  readonly volumes: VolumeRecords;
  /** @internal What members must have done before those are recorded. */
  readonly requests: (readonly [NodeId, VolumeRequest])[];
  /** The members that can run `migrate`; absent if all can. */
  readonly migrateOn?: readonly NodeId[];
  /** The member of the default volumes, if tags alone would allow others. */
  readonly chosen?: NodeId;
  /** What the operator should know. */
  readonly notes: Remark[];
}

/** A rollout that is about to start. */
export interface VolumeRollout extends HomeInput {
  /** A rollback creates no volume, and needs no member to be up. */
  readonly kind: "deploy" | "rollback";
  /** The live release's standby, if it has one. */
  readonly standby: StandbyView | undefined;
  /** Makes an id for a new volume. */
  newId(): string;
}

interface Planning extends VolumeRollout, Pick<VolumePlan, "requests" | "notes"> {
  readonly placed: readonly VolumeHost[];
}

/**
 * Plans a rollout's volumes.
 *
 * @throws {ClusterError} if a program could start without its data.
 */
export function planVolumes(rollout: VolumeRollout): VolumePlan {
  const { kind, record, application, hosts } = rollout;
  const eligible = eligibleHosts(record, application, hosts);
  const home = homeOf(rollout);
  const placed = home === undefined ? eligible : [home];
  const planning: Planning = { ...rollout, placed, requests: [], notes: droppedNotes(rollout) };
  const declared = Object.entries(application.volumes ?? {}).map(([name, options]) => {
    const { isLeftOut: _before, ...volume } = planVolume(planning, name, options);
    return [name, options.backup === false ? { ...volume, isLeftOut: true } : volume] as const;
  });
  checkUsers(rollout, declared);
  const volumes = { ...record.volumes, ...Object.fromEntries(declared) };
  if (Object.keys(volumes).length > KEPT_VOLUMES) {
    throw badRequest(
      `An application keeps at most ${KEPT_VOLUMES} volumes: see muster volume delete`,
    );
  }
  const { requests, notes } = planning;
  const copied = declared.find(([, volume]) => volume.copies)?.[1];
  const isChosen = !copied && home !== undefined && eligible.length > 1;
  if (isChosen && rollout.wanted === undefined && holdersOf(record, application).length === 0) {
    const neighbor = rollout.used.find(({ holder }) => holder === home.id);
    if (neighbor !== undefined) {
      const tie = neighbor.isOfProject ? "shares a project with" : "already depends on";
      const text = `${record.name} ${tie} ${neighbor.title} on ${home.name}, so its volumes go ` +
        "there too: fewer hosts can then take it down";
      notes.push({ code: "VOLUMES_PLACED", text });
    }
    const text = `The programs follow their volumes, so they run only on ${home.name}. ` +
      "--volume-on chooses another member, and muster volume move changes it later";
    notes.push({ code: "VOLUMES_PLACED", text });
  }
  const plan = { volumes, requests, notes, ...isChosen && { chosen: home.id } };
  const isBound = declared.some(([, volume]) => volume.kind !== "perMember");
  if (kind === "rollback" || !hasMigration(application) || !isBound) return plan;
  if (copied?.holder) return { ...plan, migrateOn: [copied.holder.id] };
  const migrateOn = placed.filter(({ isTrusted }) => isTrusted).map(({ id }) => id);
  if (migrateOn.length > 0) return { ...plan, migrateOn };
  const field = application.migrate === undefined ? "once" : "migrate";
  throw badRequest(
    `"${field}" needs the volumes on ${
      namesOf(placed)
    }, but runs only on a member that may vote: ` +
      "migrate when the program starts, or with muster exec",
  );
}

/** Refuses volumes that were made for the other `users`, and names the way to go on. */
function checkUsers(
  { kind, record, application }: VolumeRollout,
  declared: readonly (readonly [string, VolumeRecord])[],
): void {
  const unsuited = declared
    .filter(([, volume]) => volume.kind !== "source" && !suitsUsers(volume, application));
  if (unsuited.length === 0) return;
  const problem = (name: string) => `The volume ${name} is ${otherUsersText(application)}`;
  for (const [name, { kind, holder }] of unsuited) {
    if (kind !== "single") {
      throw badRequest(`${problem(name)}: with "${kind}", it cannot be converted, so rename it`);
    }
    if (named(record.volumes, name) !== undefined) continue;
    throw badRequest(
      `${problem(name)}: run muster volume adopt ${record.name}/${name} ${holder?.name}, then ` +
        convertCommand(application, [name]),
    );
  }
  const names = unsuited.map(([name]) => name);
  const afresh = record.live === null ? ". If you need no files, see muster volume delete" : "";
  throw badRequest(
    `${problem(names[0] as string)}. Run ${convertCommand(application, names)}, which stops the ` +
      `programs and keeps the present files, and then repeat the ${kind}${afresh}`,
  );
}

/** The live release's volumes that the new one lacks. A rollback would leave them unnoticed. */
function droppedNotes({ kind, record, application }: VolumeRollout): string[] {
  const live = releaseOf(record, record.live)?.application;
  return Object.entries(live?.volumes ?? {}).flatMap(([name, { path, perMember }]) => {
    if (named(application.volumes, name) !== undefined) return [];
    if (kind === "deploy" || perMember) {
      return `The volume ${name} is no longer declared: it is kept, but no longer at ${path}`;
    }
    throw badRequest(
      `That release does not declare the volume ${name}, so its programs would not find the ` +
        `files in ${path}: deploy that version with the volume instead`,
    );
  });
}

function planVolume(planning: Planning, name: string, options: VolumeOptions): VolumeRecord {
  const { record, placed, hosts } = planning;
  const place = { app: record.name, name, source: options.source };
  const [kind, path] = [kindOf(options), pathOf(options)];
  const volume = named(record.volumes, name);
  // A volume that was adopted or restored before the first deploy has no declared kind yet.
  const isUndeclared = volume?.path === "" && hosts.some((host) => copyOn(host, place));
  const changesReplication = volume !== undefined &&
    (volume.kind === "copies") !== (kind === "copies");
  if (changesReplication && !isUndeclared) {
    throw badRequest(
      `The volume ${name} cannot gain or lose "copies": deploy another application, and load a ` +
        "dump into it",
    );
  }
  if (options.copies !== undefined) {
    if (volume?.copies === undefined) return newCopies(planning, place, path, options.copies);
    return { ...volume, path, copies: growCopies(planning, name, volume.copies, options.copies) };
  }
  if (volume !== undefined && volume.kind !== kind) {
    throw badRequest(
      `The volume ${name} cannot gain or lose "perMember" or "source", which would leave its ` +
        "files behind: declare a new volume at another path, and copy them with muster exec",
    );
  }
  if (volume === undefined) return newVolume(planning, place, { kind, path });
  const { source } = named(releaseOf(record, record.live)?.application.volumes, name) ?? options;
  // A copy of a mount has its marker too.
  if (planning.kind === "rollback" && source !== options.source) {
    throw badRequest(
      `That release has the volume ${name} at ${options.source}, which may be outdated: ` +
        `deploy that version with the source ${source} instead`,
    );
  }
  const { holder } = volume;
  const problem = problemOf(place, copiesOf(place, volume, hosts, placed), hosts, planning.standby);
  const mayWait = planning.kind === "rollback" &&
    hosts.some(({ id, isPresent }) => id === holder?.id && !isPresent);
  if (problem !== undefined && !mayWait) throw unavailable(name, problem);
  if (holder !== undefined && placed.some(({ id }) => id !== holder.id)) {
    const isSplit = holdersOf(record, planning.application).length > 1;
    const change = planning.wanted ? "leave out --volume-on" : 'change their "on"';
    throw badRequest(
      `The volume ${name} is on ${holder.name}, but the programs are placed on ` +
        `${namesOf(placed)}: ${isSplit ? "" : `${change}, or `}first run muster volume move ` +
        `${record.name}/${name} ${namesOf(placed)}`,
    );
  }
  return { ...volume, path };
}

/**
 * A directory is made before its record, and never afterwards. So one that is missing later has
 * been lost, and one without a record is taken over: it is an import, or newer than a backup.
 */
function newVolume(
  { kind: rollout, record, application, placed, hosts, requests, notes, newId }: Planning,
  place: VolumePlace,
  { kind, path }: Pick<VolumeRecord, "kind" | "path">,
): VolumeRecord {
  const { app, name, source } = place;
  const [former] =
    Object.entries(record.volumes ?? {}).find(([other, volume]) =>
      volume.path === path && volume.kind !== "perMember" && !named(application.volumes, other)
    ) ?? [];
  if (former !== undefined) {
    throw badRequest(
      `The new volume ${name} would take the place of ${former} at ${path}, without its files: ` +
        `keep the name ${former}, or delete that volume first if you need none of its data`,
    );
  }
  const owners = source === undefined && ownersFor(application);
  if (kind === "perMember") return { kind, path, id: newId(), epoch: 0, ...owners };
  if (rollout === "rollback") throw unavailable(name, "it has been deleted");
  const answering = placed.filter(({ copies }) => copies !== undefined);
  const [host] = answering;
  if (host === undefined) {
    const who = placed.length === 0 ? "no program uses it" : `${namesOf(placed)} does not answer`;
    throw unavailable(name, who);
  }
  const existing = answering.map((each) => copyOn(each, place)?.marker).find(Boolean);
  const marker = existing ?? { id: newId(), epoch: 0, ...owners };
  if (source !== undefined) {
    const lacking = answering.filter((each) => copyOn(each, place) === undefined);
    if (lacking.length > 0) {
      const rule = "a volume's source must be an existing directory, not a file";
      throw unavailable(name, `${namesOf(lacking)} cannot read ${source}: ${rule}`);
    }
    if (existing === undefined) requests.push([host.id, { op: "adopt", ...place, marker }]);
    notes.push(`The volume ${name} is new: it is what is mounted at ${source} now`);
    return { kind, path, ...marker };
  }
  const others = hosts.filter((each) => each !== host && copyOn(each, place));
  if (others.length > 0) {
    throw badRequest(
      `The volume ${name} is new to this cluster, but ${namesOf(others)} has files of it: see ` +
        `muster volume list ${app}. Adopt them, or delete them if you need none`,
    );
  }
  const copy = copyOn(host, place);
  requests.push([host.id, { op: copy ? "adopt" : "create", app, name, marker }]);
  const silent = hosts.filter(({ copies }) => copies === undefined).map(({ name }) => name);
  const fresh = application.image ? "with the image's files" : "empty";
  const text = `The volume ${name} is new: it starts ${copy ? `with ${copy.directory}` : fresh} ` +
    `on ${host.name}${silent[0] ? `; ${silent.join(", ")} could not be asked for a copy` : ""}`;
  if (copy || !application.image) notes.push(text);
  else notes.push({ code: "VOLUME_FROM_IMAGE", volume: name, member: host.name, silent, text });
  return { kind, path, ...marker, holder: { id: host.id, name: host.name } };
}

/**
 * Plans a new replicated volume. If members still have its files from an earlier cluster, any of
 * those copies may be outdated, so an operator must choose one with `muster volume adopt`.
 */
function newCopies(
  planning: Planning,
  place: VolumePlace,
  path: string,
  wanted: number,
): VolumeRecord {
  const { record, placed, hosts, notes, newId } = planning;
  const [other] = copiedVolume(record) ?? [];
  if (other !== undefined) {
    throw badRequest(
      `An application has one volume with "copies": keep the name ${other}, or delete it if ` +
        "you need none of its data",
    );
  }
  if (!placed[0]?.isTrusted) {
    throw badRequest('"copies" needs members that may vote and match "on"');
  }
  const holder = { id: placed[0].id, name: placed[0].name };
  const copies = newGeneration(wanted, holder, 0);
  const found = hosts.filter((host) => copyOn(host, place));
  // A single unused directory may be from an earlier attempt of this deploy. Reusing it is safe,
  // because the member refuses `create` unless it is empty.
  const { marker, position } = copyOn(placed[0], place) ?? {};
  if (found.length === 1 && marker?.epoch === 0 && position === undefined) {
    planning.requests.push([holder.id, { op: "create", app: place.app, name: place.name, marker }]);
    return { kind: "copies", path, ...marker, holder, copies };
  }
  if (found.length === 0) {
    // A project's server may be about to get a service's data, which the project's plan reports.
    const noted = planning.application.project === undefined
      ? planning
      : { ...planning, notes: [] };
    return { ...newVolume(noted, place, { kind: "copies", path }), copies };
  }
  notes.push(
    `The volume ${place.name} has files on ${namesOf(found)}, so nothing starts until you run ` +
      `muster volume adopt ${place.app}/${place.name} NODE`,
  );
  const id = copyOn(found[0], place)?.marker?.id ?? newId();
  const waiting = { ...copies, placed: [], needsAdoption: true } as const;
  return { kind: "copies", path, id, epoch: 0, holder, copies: waiting };
}

/**
 * Checks a rollout against a replicated volume, and raises its number of copies to `wanted`. Copies
 * that are down do not block the rollout, since it may be what fixes them.
 */
function growCopies(
  { kind, application, hosts }: Planning,
  name: string,
  copies: CopySet,
  wanted: number,
): CopySet {
  const holders = hosts.filter(({ id }) => copies.placed.some(({ member }) => member.id === id));
  for (const host of holders) {
    const program = host.isPresent && strandedProgram(application, host);
    if (!program) continue;
    throw badRequest(
      `The volume ${name} has a copy on ${host.name}, which does not match the "on" of ` +
        `${program}: first move that copy with muster volume move`,
    );
  }
  if (kind === "rollback") return copies;
  if (wanted >= copies.wanted) return { ...copies, wanted };
  throw badRequest(
    `The volume ${name} has ${copies.wanted} copies, and their number can only grow`,
  );
}

function unavailable(name: string, why: string): ClusterError {
  const reason = `Cannot use the volume ${name}: ${why}`;
  return new ClusterError("UNAVAILABLE", reason, { retryable: false });
}
