import { badRequest, ClusterError, isLive, type NodeId } from "../../../../base/core/mod.ts";
import { suggestion } from "../../../../base/core/shapes/mod.ts";
import { type CopiedVolume, copyOf, copyViews, primaryOf } from "../../copies/mod.ts";
import { type Application, programsOf } from "../../config/mod.ts";
import { APPS } from "../../limits.ts";
import { holderCandidates, isEligible, USER_POOL_TAG } from "../../placement/mod.ts";
import {
  type AppRequest,
  userPoolAdvice,
  type VolumeList,
  type VolumeView,
} from "../../protocol/mod.ts";
import {
  type AppRecord,
  hasVolumes,
  isAdmitted,
  releaseOf,
  type VolumeRecord,
} from "../../records.ts";
import {
  afterMove,
  askMember,
  copyOn,
  isCopyOf,
  KEPT_VOLUMES,
  named,
  planVolumes,
  PREVIOUS_COPIES,
  type PreviousCopy,
  previousOn,
  requiresFinishedSetup,
  surveyVolumes,
  unfinishedRefusal,
  usedVolumes,
  VOLUME_VIEW_MS,
  type VolumeHost,
  type VolumePlace,
  type VolumePlan,
  volumeViews,
  wasCopyOf,
  withVolume,
} from "../../volumes/mod.ts";
import { movedCopy, movesWithFiles } from "./copy_requests.ts";
import type { Driver, MasterDependencies } from "../driver.ts";
import { firstStartNotes } from "./first_starts.ts";
import { adoptWithStandby, moveByHandover } from "../standby/mod.ts";
import { checkIdle, newRecord, strayNote } from "../starts.ts";

/** The master's decisions about volumes. Each rests on a fresh survey of the members. */
export class VolumeRequests {
  readonly #dependencies: MasterDependencies;
  readonly #driver: Driver;
  readonly #apps: ReadonlyMap<string, AppRecord>;

  /** Serves one request, on these records. */
  constructor(
    dependencies: MasterDependencies,
    driver: Driver,
    apps: ReadonlyMap<string, AppRecord>,
  ) {
    this.#dependencies = dependencies;
    this.#driver = driver;
    this.#apps = apps;
  }

  /** The volumes of those applications that have any on record. */
  async views(records: readonly AppRecord[]): Promise<VolumeView[]> {
    const wanted = records.filter(hasVolumes);
    if (wanted.length === 0) return [];
    const app = wanted.length === 1 ? wanted[0]?.name : undefined;
    const hosts = await this.survey(wanted.flatMap(liveOf), { timeoutMs: VOLUME_VIEW_MS, app });
    return wanted.flatMap((record) => this.#viewsOf(record, hosts));
  }

  #viewsOf(record: AppRecord, hosts: readonly VolumeHost[]): VolumeView[] {
    const { project } = record;
    const views = volumeViews(record, hosts, this.#driver.standbys.view(record));
    return project ? views.map((view) => ({ ...view, project })) : views;
  }

  /** See `planVolumes`. An application that has never had a volume needs no plan. */
  async plan(
    kind: "deploy" | "rollback",
    record: AppRecord,
    application: Application,
    node?: string,
  ): Promise<VolumePlan | undefined> {
    if ((application.volumes ?? node) === undefined && !hasVolumes(record)) return undefined;
    const hosts = await this.survey([application], { app: application.name });
    const newId = () => this.#dependencies.node.ports.ids.next();
    // Programs with `once` are not placed, but have to run beside the volumes too.
    const input = this.#driver.placer.nextInput(record, application);
    const candidates = holderCandidates({ ...input, programs: programsOf(application) });
    const wanted = node === undefined ? undefined : this.hostIn(hosts, node);
    const { drains } = this.#dependencies.table.copy;
    const used = usedVolumes(application, this.#apps).filter(({ holder }) => !drains.has(holder));
    const standby = this.#driver.standbys.view(record);
    const plan = planVolumes({
      kind,
      record,
      application,
      hosts,
      candidates,
      used,
      wanted,
      standby,
      newId,
    });
    plan.notes.push(
      ...await firstStartNotes(this.#dependencies.rpc.client, record, application, hosts),
    );
    return plan;
  }

  /** Creates a deploy's new volumes. */
  async prepare(record: AppRecord, application: Application, plan: VolumePlan): Promise<void> {
    for (const request of plan.requests) await askMember(this.#dependencies.rpc.client, ...request);
    const prepared = { ...record, volumes: plan.volumes };
    const isNew = (name: string) => named(record.volumes, name) === undefined;
    // Only now can it be seen whether all members have mounted the same directory.
    if (Object.keys(plan.volumes).some(isNew)) await this.plan("deploy", prepared, application);
  }

  /** Lists volumes, including those that only a member's disk knows of. */
  async list({ app, sizes = false }: { app?: string; sizes?: boolean }): Promise<VolumeList> {
    const hosts = await this.survey([...this.#apps.values()].flatMap(liveOf), {
      counts: sizes,
      app,
    });
    const onDisk = hosts.flatMap(({ copies = [], previous = [] }) => [...copies, ...previous])
      .map((copy) => copy.app);
    const names = [...new Set([...this.#apps.keys(), ...onDisk])].sort();
    const volumes = names.filter((name) => name === (app ?? name))
      .flatMap((name) => this.#viewsOf(this.recordOf(name), hosts));
    return { volumes, silent: hosts.filter(({ copies }) => !copies).map(({ name }) => name) };
  }

  /** Starts a move, and returns its target. Naming the holder cancels one. */
  async move(request: AppRequest<"move-volume">): Promise<NodeId> {
    const { app, volume: name, node, from } = request;
    const record = this.recordOf(app);
    const volume = named(record.volumes, name);
    if (volume === undefined) throw notFound(record, name);
    const { holder, movingTo, moveFailure: _failure, ...kept } = volume;
    const refuse = (why: string) => badRequest(`Cannot move ${app}/${name}: ${why}`);
    if (holder === undefined) throw refuse(`a volume with "${volume.kind}" has no one member`);
    const hosts = await this.survey([]);
    const target = this.hostIn(hosts, node);
    if (volume.replacement?.isDecided) {
      throw refuse(`it is being restored on ${movingTo?.name}: start that member, or remove it`);
    }
    if (from !== undefined && !volume.copies) throw refuse('--from is for a volume with "copies"');
    // During a replacement or an ordinary move, only the cancellation below is possible.
    if (!movingTo && await moveByHandover(this.#driver, record, name, target)) {
      return target.id;
    }
    if (volume.copies && !movingTo) {
      if (volume.copies.needsAdoption) throw refuse("it waits for muster volume adopt");
      const copies = this.#driver.copies.views(record);
      const canRun = this.#driver.copies.candidates(record).some(({ id }) => id === target.id);
      if (movesWithFiles(request, volume as CopiedVolume, copies, canRun)) {
        if (!target.isTrusted) throw refuse(`${target.name} must be able to vote`);
      } else {
        checkQuiet(record);
        const moved = movedCopy(request, volume as CopiedVolume, copies, target, canRun);
        await this.#driver.write(record, withVolume(record, name, moved));
        return target.id;
      }
    }
    if (!volume.replacement && target.id === (movingTo ?? holder).id) return target.id;
    if (target.id === holder.id) {
      const canceled = afterMove(volume, "it was canceled");
      await this.#driver.write(record, withVolume(record, name, canceled));
      return target.id;
    }
    checkQuiet(record);
    await this.#dependencies.version.require(9, "A move");
    checkTarget(record, target);
    checkUserPool(target, { app, name }, volume);
    const report = this.#driver.roster.host(target.id)?.reports.find((each) => each.app === app);
    const behind = record.releases.find(({ number }) => number === report?.release);
    const wouldStart = behind === undefined ||
      programsOf(behind.application).some((program) => isEligible(program, target.tags));
    // Its programs would start on files that a later release may have migrated.
    if (report?.release && report.release !== record.live?.release && wouldStart) {
      throw refuse(
        `${target.name} still has release ${report.release}: see muster releases ${app}`,
      );
    }
    const source = await this.checkCopyable(record, name, volume, hosts, refuse);
    // The source of rounds directs the tools that receive them.
    const needsSandbox = this.#dependencies.membership.isSecured && !source.isTrusted;
    if (needsSandbox && !this.#driver.roster.host(target.id)?.isolates) {
      throw refuse(`${source.name} may not vote, so start ${target.name} with --isolate`);
    }
    checkExistingCopy(target, { app, name }, volume, refuse);
    const preparing = { id: target.id, name: target.name, isPreparing: true } as const;
    const next = { ...kept, holder, movingTo: preparing };
    await this.#driver.write(record, withVolume(record, name, next));
    return target.id;
  }

  /** Throws unless a volume's holder can stop its programs and copy it. Returns that member. */
  async checkCopyable(
    record: AppRecord,
    name: string,
    volume: VolumeRecord,
    hosts: readonly VolumeHost[],
    refuse: (why: string) => ClusterError,
  ): Promise<VolumeHost> {
    const place = { app: record.name, name };
    const holder = hosts.find(({ id }) => id === volume.holder?.id);
    const copy = copyOn(holder, place);
    if (holder === undefined || !isCopyOf(volume, copy?.marker)) {
      const advice = `see muster volume list ${record.name}`;
      throw refuse(`${volume.holder?.name} does not answer, or has lost it: ${advice}`);
    }
    // The new copy would not say that its files are incomplete.
    const needsSetup = record.releases.some(({ application }) =>
      requiresFinishedSetup(application)
    );
    if (needsSetup && await this.#isUnfinished(holder, place)) {
      throw badRequest(unfinishedRefusal(place, holder.name));
    }
    return holder;
  }

  /**
   * Makes a member's directory the volume. That replaces a lost directory, or accepts the files of
   * a first start that did not finish.
   */
  async adopt(
    { app, volume: name, node }: AppRequest<"adopt-volume">,
  ): Promise<Pick<VolumeList, "warnings">> {
    const record = this.recordOf(app);
    const known = named(record.volumes, name);
    const { kind = "single", path = "", holder } = known ?? {};
    const place = { app, name, source: named(liveOf(record)[0]?.volumes, name)?.source };
    const refuse = (why: string) => badRequest(`Cannot adopt ${app}/${name}: ${why}`);
    if (kind === "perMember") throw refuse("each member has its own");
    if (kind === "source" && !place.source) throw refuse("no live release names its source");
    if (known === undefined && this.isFull(record)) {
      throw refuse("there are too many volumes: delete one");
    }
    // A standby can be promoted even if its holder was lost in the middle of a deploy.
    if (!record.standby) checkQuiet(record);
    const hosts = await this.survey(liveOf(record));
    const target = this.hostIn(hosts, node);
    if (await adoptWithStandby(this.#driver, record, name, target, hosts)) return {};
    checkQuiet(record);
    const intact = hosts.filter((host) =>
      host.id === (holder ?? host).id && known && isCopyOf(known, copyOn(host, place)?.marker)
    );
    if (intact.includes(target)) {
      const marker = copyOn(target, place)?.marker;
      if (marker && holder && await this.#isUnfinished(target, place)) {
        await askMember(this.#dependencies.rpc.client, target.id, {
          op: "adopt",
          ...place,
          marker,
        });
      }
      return {};
    }
    if (intact[0] !== undefined) {
      const advice = holder && copyOn(target, place)
        ? `to use another copy, first rename ${copyOn(intact[0], place)?.directory} there`
        : `${holder ? "move" : "mount"} that instead`;
      throw refuse(`it is intact on ${intact[0].name}: ${advice}`);
    }
    this.checkHolderAnswers(hosts, holder?.id);
    const found = copyOn(target, place)?.marker;
    for (const host of hosts) {
      const { marker, directory } = copyOn(host, place) ?? {};
      if (found === undefined || marker?.id !== found.id || marker.epoch <= found.epoch) continue;
      throw refuse(`${host.name} has a newer copy: adopt that, or first rename ${directory} there`);
    }
    const epochs = hosts.map((host) => copyOn(host, place)?.marker?.epoch ?? 0);
    // Another application may share a mount, and with it the marker.
    const marker = kind === "source" && found ? found : {
      ...(found ?? known)?.hasImageUsers && { hasImageUsers: true as const },
      id: known?.id ?? found?.id ?? this.#dependencies.node.ports.ids.next(),
      epoch: holder || !known ? Math.max(known?.epoch ?? 0, ...epochs) + 1 : known.epoch,
    };
    const request = { op: "adopt", ...place, marker } as const;
    const warning = await askMember(this.#dependencies.rpc.client, target.id, request);
    const held = kind === "single" && { holder: { id: target.id, name: target.name } };
    await this.#driver.write(record, withVolume(record, name, { kind, path, ...marker, ...held }));
    return typeof warning === "string" ? { warnings: [warning] } : {};
  }

  async #isUnfinished(
    member: Pick<VolumeHost, "id">,
    { app, name }: VolumePlace,
  ): Promise<boolean> {
    const request = { op: "setup", app, name } as const;
    return await askMember(this.#dependencies.rpc.client, member.id, request) === "unfinished";
  }

  /** Deletes a volume that no live release declares, or with `node` a copy that is not in use. */
  async delete({ app, volume: name, node }: AppRequest<"delete-volume">): Promise<void> {
    const record = this.recordOf(app);
    const volume = named(record.volumes, name);
    const refuse = (why: string) => badRequest(`Cannot delete ${app}/${name}: ${why}`);
    checkQuiet(record);
    const all = await this.survey([]);
    const only = node === undefined ? undefined : this.hostIn(all, node);
    const hosts = (only ? [only] : all).filter((host) => copyOn(host, { app, name }));
    const withPrevious = only
      ? []
      : all.filter((host) => previousOn(host, { app, name }).length > 0);
    if (only !== undefined) {
      if (copyOf(volume, only.id)) {
        throw refuse(
          `the copy on ${only.name} is in use: first replace it with muster volume move`,
        );
      }
      if (only.id === volume?.holder?.id) throw refuse(`${only.name} has the current copy`);
      const why = only.copies === undefined ? "does not answer" : "has no copy";
      const hint = previousOn(only, { app, name })[0]
        ? " other than previous ones: add --previous"
        : "";
      if (hosts.length === 0) throw refuse(`${only.name} ${why}${hint}`);
      if (lacksCurrentCopy(record, name, all)) {
        throw refuse("the current copy is missing or away, so this one may be the last");
      }
    } else {
      if (volume === undefined && hosts.length + withPrevious.length === 0) {
        throw notFound(record, name);
      }
      if (named(liveOf(record)[0]?.volumes, name) !== undefined) {
        throw refuse(`it is in use. Deploy without it, or undeploy ${app}; --node deletes a copy`);
      }
      this.checkHolderAnswers(all, volume?.holder?.id);
      const busy = hosts.find((host) => copyOn(host, { app, name })?.hasCommands);
      if (busy !== undefined) throw refuse(`a command or cron run is using it on ${busy.name}`);
    }
    if (volume !== undefined) {
      const { [name]: _deleted, ...others } = record.volumes ?? {};
      // The write fails after a rollout, move or adoption that the checks have not seen.
      await this.#driver.write(record, only ? record : { ...record, volumes: others });
    }
    for (const host of hosts) {
      const marker = copyOn(host, { app, name })?.marker;
      const request = { op: "delete", app, name, ...marker && { marker } } as const;
      await askMember(this.#dependencies.rpc.client, host.id, request);
    }
    for (const host of withPrevious) {
      await this.deletePrevious(host, previousOn(host, { app, name }));
    }
  }

  /** Deletes previous copies by their ids, so that a delayed request cannot delete a newer one. */
  async deletePrevious(host: VolumeHost, copies: readonly PreviousCopy[]): Promise<void> {
    for (const { app, name, id } of copies) {
      const request = { op: "delete-previous", app, name, id } as const;
      await askMember(this.#dependencies.rpc.client, host.id, request);
    }
  }

  /**
   * Returns the list from after a `delete`, or throws if a copy is left: a member that was skipped
   * as silent may answer again. A `perMember` volume that is in use may have a new copy already.
   */
  confirmDeleted({ app, volume, node }: AppRequest<"delete-volume">, list: VolumeList): VolumeList {
    const only = node === undefined
      ? undefined
      : this.#dependencies.membership.directory.findOnly(node);
    const { copies = [], previousCopies = [] } = list.volumes.find(({ name }) => name === volume) ??
      {};
    const unused = copies.filter(({ state }) => state === "old" || state === "unclaimed");
    const left = only
      ? unused.filter(({ member }) => member.id === only.id)
      : [...unused, ...previousCopies];
    if (left.length === 0) return list;
    const names = [...new Set(left.map(({ member }) => member.name))].join(", ");
    const reason = `${app}/${volume} is still on ${names}: delete it again`;
    throw new ClusterError("FAILED", reason);
  }

  /** Whether a record has no room for another volume. */
  isFull(record: AppRecord): boolean {
    return Object.keys(record.volumes ?? {}).length >= KEPT_VOLUMES ||
      (record.version === 0 && [...this.#apps.values()].filter(hasVolumes).length >= APPS);
  }

  /** A holder that is only cut off still runs the programs on its copy. */
  checkHolderAnswers(hosts: readonly VolumeHost[], holder: NodeId | undefined): void {
    const member = holder === undefined ? undefined : this.#dependencies.membership.member(holder);
    const host = hosts.find(({ id }) => id === holder);
    if (member === undefined || (host ? host.copies : member.removed || !isLive(member.state))) {
      return;
    }
    throw badRequest(
      `${member.name} holds the volume, and does not answer: start it with --deploys, or if that ` +
        `machine is gone for good, run muster remove ${member.name}`,
    );
  }

  /** An application's record; an empty one if it has none. */
  recordOf(app: string): AppRecord {
    return this.#apps.get(app) ?? newRecord(app);
  }

  /** Asks the members for their copies. */
  survey(
    apps: readonly Application[],
    options?: Parameters<typeof surveyVolumes>[3],
  ): Promise<VolumeHost[]> {
    const { rpc, version } = this.#dependencies;
    // A member of 0.8.0 would refuse that field.
    const app = version.known >= 9 ? options?.app : undefined;
    return surveyVolumes(rpc.client, this.#driver.roster.hosts(), apps, { ...options, app });
  }

  /** The member that an operator names. */
  hostIn(hosts: readonly VolumeHost[], node: string): VolumeHost {
    const { id, name } = this.#dependencies.membership.directory.findOnly(node);
    const host = hosts.find((each) => each.id === id);
    if (host !== undefined) return host;
    throw badRequest(`${name} does not accept deploys: start it with --deploys`);
  }
}

function liveOf(record: AppRecord): Application[] {
  return [releaseOf(record, record.live)?.application ?? []].flat();
}

/** Throws while a rollout, a move or a `migrate` may be in progress. */
export function checkQuiet(record: AppRecord): void {
  checkIdle(record);
  const stray = strayNote(record);
  if (stray !== undefined) throw new ClusterError("ROLLOUT_CONFLICT", stray);
}

/** Whether the holder of a volume has lost it or does not answer, or no copy is the primary. */
export function lacksCurrentCopy(
  record: AppRecord,
  name: string,
  hosts: readonly VolumeHost[],
): boolean {
  const volume = named(record.volumes, name);
  if (volume?.copies) {
    return !primaryOf(copyViews(record, (id) => hosts.find((host) => host.id === id)));
  }
  const holder = hosts.find(({ id }) => id === volume?.holder?.id);
  const current = copyOn(holder, { app: record.name, name });
  return volume?.holder !== undefined && !isCopyOf(volume, current?.marker);
}

/** Throws if a volume has an image's users, and a member lacks the pool of user ids for them. */
export function checkUserPool(
  host: VolumeHost,
  { app, name }: VolumePlace,
  volume: Pick<VolumeRecord, "hasImageUsers"> | undefined,
): void {
  if (!volume?.hasImageUsers || USER_POOL_TAG in host.tags) return;
  throw badRequest(
    `${app}/${name} needs the user pool for "users": "image", but ${userPoolAdvice([host.name])}`,
  );
}

/** Throws unless a member can keep one more previous copy of a volume. */
export function checkCanSetAside(host: VolumeHost, place: VolumePlace): void {
  const { length } = previousOn(host, place);
  if (length < PREVIOUS_COPIES) return;
  const title = `${place.app}/${place.name}`;
  throw badRequest(
    `${host.name} has ${length} previous copies of ${title}, and keeps no more: see muster ` +
      `volume list ${place.app}, then run muster volume delete ${title} --copy ID`,
  );
}

/** Throws if the target of a move already has a directory of that name, and cannot set it aside. */
function checkExistingCopy(
  target: VolumeHost,
  { app, name }: VolumePlace,
  volume: VolumeRecord,
  refuse: (why: string) => ClusterError,
): void {
  const existing = copyOn(target, { app, name });
  if (existing === undefined) return;
  if (!wasCopyOf(volume, existing.marker)) {
    const command = `muster volume delete ${app}/${name} --node ${target.name}`;
    throw refuse(`${target.name} has another copy, which ${command} deletes`);
  }
  checkCanSetAside(target, { app, name });
}

function checkTarget(record: AppRecord, target: VolumeHost): void {
  const { name, copies } = target;
  if (copies === undefined) throw badRequest(`${name} does not answer`);
  if (isAdmitted(record, target)) return;
  throw badRequest(`${name} may not vote, so first deploy ${record.name} with --approve ${name}`);
}

/** The error for a volume that an application lacks. */
export function notFound({ name: app, volumes = {} }: AppRecord, name: string): ClusterError {
  const hint = suggestion(name, Object.keys(volumes)) || ": see muster volume list";
  return new ClusterError("APP_NOT_FOUND", `${app} has no volume "${name}"${hint}`);
}
