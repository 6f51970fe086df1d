import {
  type Clock,
  firstWords,
  type Json,
  messageOf,
  type Millis,
  type NodeId,
  retry,
} from "../../../base/core/mod.ts";
import type { Send } from "../../../base/core/shapes/mod.ts";
import type { MemberCalls } from "../../../base/rpc/mod.ts";
import { openStream, type Stream } from "../../../base/streams/mod.ts";
import { newGeneration } from "../copies/mod.ts";
import { DEPLOY_TICK_MS, MEMBER_SILENT_MS, VOLUME_CALL_MS } from "../limits.ts";
import type { AppRecord, NamedMember, Replacement, VolumeRecord } from "../records.ts";
import { type VolumeRequest, VOLUMES_SERVICE } from "../data_services.ts";
import { MOVE_IDLE_MS, VOLUME_ERROR_CHARACTERS } from "./limits.ts";
import type { VolumePlace } from "../volume_inventory.ts";
import { isFromBackup } from "./replacement.ts";
import { markerOf } from "./rules.ts";

/** This master's attempt at a move. */
interface Attempt {
  readonly key: string;
  readonly abort: AbortController;
  /** When a member last reported progress. */
  progressAt: Millis;
  /** Set once the source has so little left to send that its programs may stop. */
  canStop?: boolean;
  /** Resolves once the record says that they must. */
  readonly stopping: PromiseWithResolvers<void>;
  /** The last error of a step that is repeated. */
  problem?: string;
  /** Set once a replacement is in place: whether its files have an image's users. */
  hasImageUsers?: boolean;
  outcome?: { readonly failure?: string };
}

/** The name and record of the volume that is being moved. An application has at most one. */
export function movingVolume({ volumes = {} }: AppRecord): [string, VolumeRecord] | undefined {
  return Object.entries(volumes).find(([, { movingTo }]) => movingTo !== undefined);
}

/** Replaces the record of one volume. */
export function withVolume(record: AppRecord, name: string, volume: VolumeRecord): AppRecord {
  return { ...record, volumes: { ...record.volumes, [name]: volume } };
}

/** Ends a move. Its epoch marks the source and the next the new copy, so the holder's is above. */
export function afterMove(moving: VolumeRecord, failure?: string): VolumeRecord {
  const { movingTo, replacement: _replacement, ...volume } = moving;
  // A preparation marks nothing, and a new epoch would end a standby's generation.
  const ended = { ...volume, epoch: volume.epoch + (movingTo?.isPreparing ? 0 : 2) };
  if (failure !== undefined) return { ...ended, moveFailure: shortened(failure) };
  const holder = movingTo as NamedMember;
  const copies = volume.copies && newGeneration(volume.copies.wanted, holder, volume.epoch + 1);
  return { ...ended, holder, ...copies && { copies } };
}

/** A move's record from when its programs must stop. */
function stopped(volume: VolumeRecord): VolumeRecord {
  const { isPreparing, ...movingTo } = volume.movingTo as NonNullable<VolumeRecord["movingTo"]>;
  return isPreparing ? { ...volume, movingTo, epoch: volume.epoch + 1 } : volume;
}

/** The member whose programs must stop first. A new generation shuts the other copies out. */
function sourceOf(
  { copies, replacement, holder, movingTo }: VolumeRecord,
): NamedMember | undefined {
  return copies && replacement ? movingTo : holder;
}

function shortened(error: string): string {
  return firstWords(error, VOLUME_ERROR_CHARACTERS);
}

/** Carries out the moves that the records ask for. The next master starts the copy again. */
export class Moves {
  readonly #clock: Clock;
  readonly #calls: MemberCalls;
  readonly #over: AbortSignal;
  readonly #wake: () => void;
  /** By application. */
  readonly #attempts = new Map<string, Attempt>();

  /** Works until `over` aborts. `wake` asks for another `step`. */
  constructor(clock: Clock, calls: MemberCalls, over: AbortSignal, wake: () => void) {
    this.#clock = clock;
    this.#calls = calls;
    this.#over = over;
    this.#wake = wake;
  }

  /**
   * Starts or stops an application's copy. Returns another record once its move has advanced.
   *
   * @param hostOf `undefined` for a member that is gone.
   */
  step(
    record: AppRecord,
    hostOf: (member: NodeId) => { readonly isPresent: boolean } | undefined,
  ): AppRecord {
    const [name = "", volume] = movingVolume(record) ?? [];
    const { id, epoch, movingTo, replacement } = volume ? stopped(volume) : {};
    const key = `${name} ${id} ${epoch} ${movingTo?.id} ${replacement?.isDecided}`;
    if (this.#attempts.get(record.name)?.key !== key) {
      this.#attempts.get(record.name)?.abort.abort();
      this.#attempts.delete(record.name);
    }
    if (volume === undefined) return record;
    const { outcome, progressAt, problem, hasImageUsers, canStop, stopping } =
      this.#attempts.get(record.name) ?? this.#start(key, { app: record.name, name }, volume);
    const idleMs = this.#clock.now() - progressAt;
    const away = [sourceOf(volume), movingTo].find((each) => each && !hostOf(each.id)?.isPresent);
    const failure = replacement?.isDecided
      // A new master may not have heard of the member yet.
      ? idleMs > MEMBER_SILENT_MS && !hostOf(movingTo?.id as NodeId) && `${movingTo?.name} is gone`
      : away
      ? `${away.name} is down or silent`
      : idleMs > MOVE_IDLE_MS && "the copy is stuck";
    const result = outcome ?? (failure && { failure });
    if (!volume.movingTo?.isPreparing) stopping.resolve();
    else if (record.standby?.takeover || record.standby?.handover) {
      return withVolume(record, name, afterMove(volume, "its standby is taking over"));
    } else if (result ? result.failure === undefined : canStop) {
      return withVolume(record, name, stopped(volume));
    }
    if (result) return withVolume(record, name, this.#after(volume, result.failure, hasImageUsers));
    if (!problem || !replacement || replacement.problem || idleMs <= MEMBER_SILENT_MS) {
      return record;
    }
    return withVolume(record, name, { ...volume, replacement: { ...replacement, problem } });
  }

  #after(volume: VolumeRecord, failure: string | undefined, hasImageUsers?: boolean): VolumeRecord {
    const { replacement } = volume;
    if (failure !== undefined) return afterMove(volume, failure);
    const now = Math.floor(this.#clock.wallTime());
    const after = afterMove(volume);
    const moved = { ...after, moved: { at: now, epoch: after.epoch } };
    if (replacement === undefined) return moved;
    if (!replacement.isDecided) {
      return { ...volume, replacement: { ...replacement, isDecided: true } };
    }
    const { restoredAt: _before, hasImageUsers: _replaced, ...ended } = moved;
    return {
      ...ended,
      ...hasImageUsers && { hasImageUsers },
      ...isFromBackup(replacement.copy) && { restoredAt: now },
    };
  }

  #start(key: string, place: VolumePlace, volume: VolumeRecord): Attempt {
    const attempt: Attempt = {
      key,
      abort: new AbortController(),
      progressAt: this.#clock.now(),
      stopping: Promise.withResolvers(),
    };
    this.#attempts.set(place.app, attempt);
    const signal = AbortSignal.any([attempt.abort.signal, this.#over]);
    const work = volume.replacement === undefined
      ? this.#copy(place, stopped(volume), attempt, signal)
      : this.#replace(place, volume, volume.replacement, attempt, signal);
    void work.then(() => ({}), (error) => ({ failure: messageOf(error) })).then((outcome) => {
      if (!signal.aborted) attempt.outcome = outcome;
      this.#wake();
    });
    return attempt;
  }

  async #replace(
    { app, name }: VolumePlace,
    volume: VolumeRecord,
    { copy, conversion, isDecided }: Replacement,
    attempt: Attempt,
    signal: AbortSignal,
  ): Promise<void> {
    const { id, epoch, movingTo } = volume;
    const to = (member: NamedMember | undefined, timeoutMs: Millis): Send => (service, body) =>
      this.#calls.call(member?.id as NodeId, { service, body, timeoutMs, signal });
    if (!isDecided && conversion !== undefined) {
      const request = { app, name, copy, marker: { id, epoch }, ...conversion };
      await using progress = this.#open(movingTo, { op: "convert", ...request }, signal);
      for await (const _ of progress) attempt.progressAt = this.#clock.now();
      return void await progress.result;
    }
    if (!isDecided) {
      const request = { op: "release", app, name, marker: { id, epoch } } as const;
      return void await VOLUMES_SERVICE.call(request, to(sourceOf(volume), MOVE_IDLE_MS));
    }
    // An operator's own files have no marker, and are for the volume's `users`, as in an adoption.
    const marker = { ...copy === "own" && markerOf(volume), id, epoch: epoch + 1 };
    const request = { op: "replace", app, name, copy, marker } as const;
    // After an error, either copy may be in place.
    const shouldRetry = (error: unknown) => {
      attempt.problem = shortened(messageOf(error));
      return true;
    };
    const options = { pauseMs: DEPLOY_TICK_MS, signals: [signal], shouldRetry };
    const replace = () => VOLUMES_SERVICE.call(request, to(movingTo, VOLUME_CALL_MS));
    const answer = await retry(this.#clock, replace, options);
    if (!answer) throw new Error(`${movingTo?.name} no longer has the copy`);
    attempt.hasImageUsers = answer === "image";
  }

  async #copy(
    { app, name }: VolumePlace,
    volume: VolumeRecord,
    attempt: Attempt,
    signal: AbortSignal,
  ): Promise<void> {
    const { holder, movingTo } = volume as Required<VolumeRecord>;
    const request = { app, name, marker: markerOf(volume) };
    const marker = { ...request.marker, epoch: volume.epoch + 1 };
    const receive = { op: "receive", ...request, marker, peer: holder.id } as const;
    await using target = this.#open(movingTo, receive, signal);
    const { done: hasCopy, value: grant } = await target[Symbol.asyncIterator]().next();
    if (hasCopy) return void await target.result;
    const send = { op: "send", ...request, peer: movingTo.id, grant: String(grant) } as const;
    await using source = this.#open(holder, send, signal);
    const follow = async () => {
      for await (const canStop of source) {
        attempt.progressAt = this.#clock.now();
        if (canStop !== true) continue;
        attempt.canStop = true;
        this.#wake();
        await attempt.stopping.promise;
        source.end();
      }
      await source.result;
      target.end();
      await target.result;
    };
    await Promise.race([target.result, follow()]);
  }

  #open(member: NamedMember | undefined, body: VolumeRequest, signal: AbortSignal): Stream {
    const service = VOLUMES_SERVICE.name;
    return openStream({ signal, idleMs: 0 }, (all) => {
      // Without a clock, a stream to this member itself would get no credit.
      all.pipe.watchIdle(this.#clock, service);
      return this.#calls.call(member?.id as NodeId, { service, body: body as Json, ...all });
    });
  }
}
