/**
 * Converts volumes, one at a time, between `"users": "one"` (the node's user owns every file) and
 * `"image"` (files belong to the image's users). The *holder*, the member that has the volume,
 * makes a copy with the new owner and swaps it in, so a conversion can fail or be repeated like a
 * restore. This file only checks and records it, as a move from the holder to itself. On the
 * master, `apps/volumes/moves.ts` carries that out, and the command then asks for the next one.
 */
import { ClusterError } from "../../../../base/core/mod.ts";
import { HIGHEST_IMAGE_ID } from "../../images/mod.ts";
import type { AppRequest } from "../../protocol/mod.ts";
import type { AppRecord, Conversion, VolumeRecord } from "../../records.ts";
import {
  askMember,
  copyOn,
  movingVolume,
  named,
  parseOwners,
  usersOf,
  type VolumeHost,
  withVolume,
} from "../../volumes/mod.ts";
import type { Driver, MasterDependencies } from "../driver.ts";
import {
  checkCanSetAside,
  checkQuiet,
  checkUserPool,
  notFound,
  VolumeRequests,
} from "./volume_requests.ts";

type ConvertRequest = AppRequest<"convert-volumes">;

/** The node's own user and group, as they appear in the user namespace of an image. */
const NODE_USER = "0:0";

/**
 * Starts the next conversion, once all of them are known to be possible.
 *
 * @returns the one that is in progress; `undefined` if none is left.
 */
export async function convertNext(
  dependencies: MasterDependencies,
  driver: Driver,
  apps: ReadonlyMap<string, AppRecord>,
  request: ConvertRequest,
): Promise<{ volume: string; owner: string } | undefined> {
  const { app, users } = request;
  const requests = new VolumeRequests(dependencies, driver, apps);
  const record = requests.recordOf(app);
  const [moving = "", { replacement } = {}] = movingVolume(record) ?? [];
  if (replacement?.conversion?.users === users && request.volumes.includes(moving)) {
    return { volume: moving, owner: replacement.conversion.owner };
  }
  const names = [...new Set(request.volumes)];
  const pending = names.map((name) => [name, convertible(record, name)] as const)
    .filter(([, volume]) => usersOf(volume) !== users);
  // Throws during a rollout, a move or a `migrate`. Even with nothing pending, a conversion in the
  // other direction must not be in progress.
  if (pending.length > 0 || replacement !== undefined) checkQuiet(record);
  const [next] = pending;
  if (next === undefined) return undefined;

  // A conversion would declare the holder's files current, although a standby's copy may be newer.
  const { state, isPromotable, problem } = driver.standbys.view(record) ?? {};
  if (state === "undecided" || isPromotable) throw refusal(app, next[0], `${problem}`);

  const hosts = await requests.survey([]);
  const owners: string[] = [];
  // The originals are kept, so the disk needs room for all the copies together. If only some
  // volumes were converted, no release could use them all.
  let bytes = 0;
  for (const [name, volume] of pending) {
    const refuse = (why: string) => refusal(app, name, why);
    const holder = await requests.checkCopyable(record, name, volume, hosts, refuse);
    const copy = copyOn(holder, { app, name });
    if (copy?.hasCommands) throw refuse(`a command or cron run is using it on ${holder.name}`);
    bytes += copy?.bytes ?? 0;
    owners.push(await planOn(dependencies, holder, { name, bytes }, request));
  }
  const [name, volume] = next;
  const conversion = { users, owner: owners[0] as string };
  await driver.write(record, withVolume(record, name, converting(volume, conversion)));
  return { volume: name, owner: conversion.owner };
}

/** A volume's record. It throws unless the volume is on one member. */
function convertible(record: AppRecord, name: string): VolumeRecord {
  const volume = named(record.volumes, name);
  if (volume === undefined) throw notFound(record, name);
  if (volume.kind === "single") return volume;
  throw refusal(record.name, name, `a volume with "${volume.kind}" is never converted`);
}

/** Checks that the holder can make and keep another copy, and returns the owner of its files. */
async function planOn(
  { rpc }: MasterDependencies,
  holder: VolumeHost,
  { name, bytes }: { readonly name: string; readonly bytes: number },
  { app, users, owner }: ConvertRequest,
): Promise<string> {
  checkUserPool(holder, { app, name }, { hasImageUsers: true });
  checkCanSetAside(holder, { app, name });
  if (owner?.split(":").some((id) => Number(id) > HIGHEST_IMAGE_ID)) {
    throw refusal(app, name, `the ids of --owner end at ${HIGHEST_IMAGE_ID}`);
  }
  const plan = { op: "plan-conversion", app, name, bytes } as const;
  const answer = await askMember(rpc.client, holder.id, plan);
  if (users === "one") return NODE_USER;
  const guessed = parseOwners(answer);
  const chosen = owner ?? (guessed.length === 1 ? guessed[0] : undefined);
  if (chosen !== undefined) return chosen;
  const why = guessed.length > 1
    ? `its programs have the users ${guessed.join(" and ")}`
    : `no image on ${holder.name} says whose its files are`;
  throw refusal(
    app,
    name,
    `${why}: choose their owner with --owner UID:GID, which is 0:0 for root`,
  );
}

/** The record of a volume whose conversion begins. No program starts on it from then on. */
function converting(current: VolumeRecord, conversion: Conversion): VolumeRecord {
  const { moveFailure: _failure, ...volume } = current;
  const epoch = volume.epoch + 1;
  // `isDecided` is set once the copy is made. Until then, the conversion can be canceled.
  const replacement = { copy: `converted-${epoch}`, conversion, isDecided: false };
  return { ...volume, epoch, ...volume.holder && { movingTo: volume.holder }, replacement };
}

function refusal(app: string, name: string, why: string): ClusterError {
  return new ClusterError("BAD_REQUEST", `Cannot convert ${app}/${name}: ${why}`);
}
