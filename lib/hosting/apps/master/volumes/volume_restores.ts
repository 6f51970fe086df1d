import { badRequest, ClusterError, retry } from "../../../../base/core/mod.ts";
import { copyOf } from "../../copies/mod.ts";
import { DEPLOY_RETRY_MS, DEPLOY_TICK_MS, TRANSIENT_MS } from "../../limits.ts";
import { holderCandidates, USER_POOL_TAG } from "../../placement/mod.ts";
import type { AppRequest } from "../../protocol/mod.ts";
import { type AppRecord, holdersOf, releaseOf, type VolumeRecord } from "../../records.ts";
import {
  copyOn,
  named,
  namesOf,
  type PreviousCopy,
  previousOn,
  type VolumeHost,
  type VolumePlace,
  withVolume,
} from "../../volumes/mod.ts";
import { checkAdoption } from "./copy_requests.ts";
import type { Driver, MasterDependencies } from "../driver.ts";
import {
  checkCanSetAside,
  checkQuiet,
  checkUserPool,
  lacksCurrentCopy,
  VolumeRequests,
} from "./volume_requests.ts";

type CopyRequest = AppRequest<"adopt-volume" | "delete-volume">;

/** Where a volume can be restored now. */
export interface RestoreTarget {
  /** The application's record. */
  readonly record: AppRecord;
  /** The member that is to hold the volume. */
  readonly target: VolumeHost;
  /** All surveyed members. */
  readonly hosts: readonly VolumeHost[];
}

/** The master's decisions to replace a volume's files. `Moves` carries them out. */
export class VolumeRestores {
  readonly #dependencies: MasterDependencies;
  readonly #driver: Driver;

  /** Each request reads the records again. */
  constructor(dependencies: MasterDependencies, driver: Driver) {
    this.#dependencies = dependencies;
    this.#driver = driver;
  }

  /** Checks that a volume can be replaced on `node`, or else chooses a member. */
  async plan(place: VolumePlace, node?: string): Promise<RestoreTarget> {
    const planned = await this.#target(place, node);
    checkCanSetAside(planned.target, place);
    checkUserPool(planned.target, place, named(planned.record.volumes, place.name));
    return planned;
  }

  async #target(
    { app, name }: VolumePlace,
    node?: string,
    verb = "restore",
  ): Promise<RestoreTarget> {
    const requests = await this.#requests();
    const record = requests.recordOf(app);
    const volume = named(record.volumes, name);
    const refuse = (why: string) => badRequest(`Cannot ${verb} ${app}/${name}: ${why}`);
    if (volume && !volume.holder) throw refuse(`backups leave out volumes with "${volume.kind}"`);
    if (!volume && requests.isFull(record)) throw refuse("there are too many volumes: delete one");
    checkQuiet(record);
    const hosts = await requests.survey([]);
    // With `copies`, the holder need not answer. If its program keeps running, the Patroni store
    // and the relays of private ports refuse it, because it belongs to an earlier generation.
    if (!volume?.copies) requests.checkHolderAnswers(hosts, volume?.holder?.id);
    const target = node ? requests.hostIn(hosts, node) : this.#choose(record, volume, hosts);
    if (target === undefined) throw refuse("no member that may vote can run it: use --to NODE");
    if (target.copies === undefined) throw refuse(`${target.name} does not answer`);
    if (!target.isTrusted) throw refuse(`${target.name} may not vote: use another, then move it`);
    const report = this.#driver.roster.host(target.id)?.reports.find((each) => each.app === app);
    const isBehind = report?.release && report.release !== record.live?.release;
    // Its programs would start on files that a later release may have migrated.
    if (isBehind && target.id !== volume?.holder?.id) {
      throw refuse(
        `${target.name} still has release ${report.release}: see muster releases ${app}`,
      );
    }
    return { record, target, hosts };
  }

  /**
   * Stops the programs, and makes a copy that `node` has fetched the volume.
   *
   * @param id the volume's id in the backup, in case it has been deleted since.
   * @returns warnings.
   */
  async replace(
    place: VolumePlace,
    { node, copy, id }: { node: string; copy: string; id: string },
    signal: AbortSignal,
  ): Promise<string[]> {
    const { clock } = this.#dependencies.node.ports;
    await this.#driver.awaitReports(signal);
    const { planned, epoch } = await retry(clock, async () => {
      const planned = await this.plan(place, node);
      signal.throwIfAborted();
      return { planned, epoch: await this.#start(place, planned, copy, id) };
    }, {
      pauseMs: DEPLOY_RETRY_MS,
      giveUpAt: clock.now() + TRANSIENT_MS,
      shouldRetry: (error) =>
        ["COMPARE_FAILED", "ROLLOUT_CONFLICT"].includes(ClusterError.from(error).code),
    });
    const volumeIn = (apps: ReadonlyMap<string, AppRecord>) =>
      named(apps.get(place.app)?.volumes, place.name);
    const hasEnded = (apps: ReadonlyMap<string, AppRecord>) => volumeIn(apps)?.epoch !== epoch;
    while (true) {
      const apps = await this.#driver.until(hasEnded, DEPLOY_TICK_MS, signal);
      const { moveFailure, replacement } = volumeIn(apps) ?? {};
      if (hasEnded(apps) && moveFailure === undefined) return warningsOf(place, planned);
      if (hasEnded(apps)) {
        throw new ClusterError("FAILED", `The volume was not replaced: ${moveFailure}`);
      }
      const { id, name } = planned.target;
      if (signal.aborted || (replacement?.isDecided && !this.#driver.roster.host(id)?.isPresent)) {
        const reason = `The restore goes on once ${name} answers: see muster volume list`;
        throw new ClusterError("TIMEOUT", reason);
      }
      if (replacement?.problem) {
        const reason = "The programs are stopped, and the restore goes on once this is fixed: ";
        throw new ClusterError("FAILED", reason + replacement.problem);
      }
    }
  }

  /** Starts to return to a previous copy, or to the old copy on another member. */
  async adoptPrevious(request: AppRequest<"adopt-volume">): Promise<void> {
    const { app, volume: name, node, previous: requestId = "" } = request;
    const known = named((await this.#driver.read()).get(app)?.volumes, name);
    if (known?.replacedBy === requestId) return;
    const planned = await this.#target({ app, name }, node);
    const { record, target } = planned;
    const volume = named(record.volumes, name);
    const isInUse = target.id === volume?.holder?.id || copyOf(volume, target.id) !== undefined;
    const hasOwn = !isInUse && copyOn(target, { app, name }) !== undefined;
    let copy = "own";
    if (volume === undefined || !hasOwn || request.copy !== undefined) {
      const [newest] = selectedOn(target, request);
      if (newest === undefined) throw badRequest(`${target.name} has no ${notFound(request)}`);
      checkUserPool(target, { app, name }, newest);
      copy = `previous-${newest.id}`;
    } else checkUserPool(target, { app, name }, copyOn(target, { app, name })?.marker ?? volume);
    await this.#start({ app, name }, planned, copy, volume?.id ?? requestId, requestId);
  }

  /** Starts a generation of `copies` with a member's files. Returns how far each copy got. */
  async adoptCopy(request: AppRequest<"adopt-volume">): Promise<string[]> {
    const place = { app: request.app, name: request.volume };
    const planned = await this.#target(place, request.node, "adopt");
    const positions = checkAdoption(request, this.#driver.copies.views(planned.record), planned);
    await this.#start(place, planned, "own", "");
    return positions;
  }

  /** Deletes a volume's previous copies, or one of them. */
  async deletePrevious(request: AppRequest<"delete-volume">): Promise<void> {
    const { app, volume: name, node, copy } = request;
    const requests = await this.#requests();
    const record = requests.recordOf(app);
    checkQuiet(record);
    const all = await requests.survey([]);
    const only = node === undefined ? undefined : requests.hostIn(all, node);
    if (only && only.copies === undefined) throw badRequest(`${only.name} does not answer`);
    const hosts = (only ? [only] : all).filter((host) => selectedOn(host, request).length > 0);
    if (hosts.length === 0) throw badRequest(`No ${notFound(request)}`);
    if (copy !== undefined && hosts.length > 1) {
      throw badRequest(`${namesOf(hosts)} each have a copy ${copy}: choose one with --node`);
    }
    if (copy === undefined && lacksCurrentCopy(record, name, all)) {
      throw badRequest(
        `The current copy of ${app}/${name} is missing or away, so a previous one may be the ` +
          "last: to delete one anyway, name it with --copy",
      );
    }
    // This write changes nothing, but its compare-and-swap fails if an operator has started to
    // adopt one of these copies during the survey.
    if (record.version > 0) await this.#driver.write(record, record);
    for (const host of hosts) await requests.deletePrevious(host, selectedOn(host, request));
  }

  /** Returns the epoch of the move, which is above that of every copy. */
  async #start(
    place: VolumePlace,
    { record, target, hosts }: RestoreTarget,
    copy: string,
    id: string,
    replacedBy: string = copy,
  ): Promise<number> {
    // A deleted volume counts as one whose member is gone.
    const { moveFailure: _failure, ...volume }: VolumeRecord = named(record.volumes, place.name) ??
      { kind: "single", path: "", id, epoch: 0, holder: { id, name: target.name } };
    const epochs = hosts.map((host) => copyOn(host, place)?.marker?.epoch ?? 0);
    const mayBeInUse = volume.copies !== undefined ||
      hosts.some(({ id }) => id === volume.holder?.id);
    const moving = {
      ...volume,
      epoch: Math.max(volume.epoch, ...epochs) + 1,
      movingTo: { id: target.id, name: target.name },
      replacedBy,
      replacement: { copy, isDecided: !mayBeInUse },
    };
    await this.#driver.write(record, withVolume(record, place.name, moving));
    return moving.epoch;
  }

  /** The holder, that of another of its volumes, or the member that a first deploy would pick. */
  #choose(
    record: AppRecord,
    volume: VolumeRecord | undefined,
    hosts: readonly VolumeHost[],
  ): VolumeHost | undefined {
    const live = releaseOf(record, record.live)?.application;
    const others = live
      ? holderCandidates(this.#driver.placer.nextInput(record, live))
      : hosts.map(({ id }) => id);
    return [volume?.holder?.id, ...holdersOf(record, live).map(({ id }) => id), ...others]
      .map((id) => hosts.find((host) => host.id === id))
      .filter((host) => !volume?.hasImageUsers || USER_POOL_TAG in (host?.tags ?? {}))
      .find((host) => host?.isTrusted && host.copies);
  }

  async #requests(): Promise<VolumeRequests> {
    return new VolumeRequests(this.#dependencies, this.#driver, await this.#driver.read());
  }
}

function selectedOn(host: VolumeHost, request: CopyRequest): PreviousCopy[] {
  const { app, volume: name, copy } = request;
  const among = request.op === "delete-volume" ? request.among : undefined;
  return previousOn(host, { app, name }).filter(({ id }) =>
    id === (copy ?? id) &&
    (among?.some((each) => each.member === host.id && each.id === id) ?? true)
  );
}

function notFound({ app, volume, copy }: CopyRequest): string {
  const id = copy === undefined ? "" : ` "${copy}"`;
  return `previous copy${id} of ${app}/${volume}: see muster volume list ${app}`;
}

function warningsOf({ name }: VolumePlace, { record, hosts }: RestoreTarget): string[] {
  const holder = named(record.volumes, name)?.holder;
  if (holder === undefined || hosts.some(({ id }) => id === holder.id)) return [];
  return [
    `If ${holder.name} is only cut off, its programs still write to its old copy. They stop once ` +
    "it reaches a member, and those writes are lost",
  ];
}
