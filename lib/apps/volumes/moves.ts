import { type Clock, type Json, messageOf, type Millis, type NodeId } from "../../core/mod.ts";
import type { MemberCalls } from "../../rpc/mod.ts";
import { openStream, type Stream } from "../../streams/mod.ts";
import type { AppRecord, NamedMember, VolumeRecord } from "../records.ts";
import { VOLUMES_SERVICE } from "../sync.ts";
import { MOVE_IDLE_MS, VOLUME_ERROR_CHARACTERS } from "./limits.ts";

/** This master's attempt at a move. */
interface Attempt {
  readonly key: string;
  readonly abort: AbortController;
  /** When a chunk last passed. A stream does not time out while its reader is stuck. */
  progressAt: Millis;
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
export function afterMove({ movingTo, ...volume }: VolumeRecord, failure?: string): VolumeRecord {
  const ended = { ...volume, epoch: volume.epoch + 2 };
  if (failure === undefined) return { ...ended, holder: movingTo as NamedMember };
  return { ...ended, moveFailure: failure.slice(0, VOLUME_ERROR_CHARACTERS).toWellFormed() };
}

/**
 * Carries out the moves that the records ask for. The files pass through the master, so that no
 * member has to trust one that may not vote. The next master starts the copy again.
 */
export class Moves {
  readonly #clock: Clock;
  readonly #calls: MemberCalls;
  readonly #over: AbortSignal;
  readonly #ended: () => void;
  /** By application. */
  readonly #attempts = new Map<string, Attempt>();

  /** Works until `over` aborts. `ended` asks for another `step`. */
  constructor(clock: Clock, calls: MemberCalls, over: AbortSignal, ended: () => void) {
    this.#clock = clock;
    this.#calls = calls;
    this.#over = over;
    this.#ended = ended;
  }

  /** Starts or stops an application's copy. Returns another record once its move has ended. */
  step(record: AppRecord, isAvailable: (member: NodeId) => boolean): AppRecord {
    const [name = "", volume] = movingVolume(record) ?? [];
    const key = `${name} ${volume?.id} ${volume?.epoch}`;
    if (this.#attempts.get(record.name)?.key !== key) {
      this.#attempts.get(record.name)?.abort.abort();
      this.#attempts.delete(record.name);
    }
    if (volume === undefined) return record;
    const { outcome, progressAt } = this.#attempts.get(record.name) ??
      this.#start(key, record.name, name, volume);
    const away = [volume.holder, volume.movingTo].find((each) => each && !isAvailable(each.id));
    const isStuck = this.#clock.now() - progressAt > MOVE_IDLE_MS;
    const failure = away ? `${away.name} is down or silent` : isStuck && "the copy is stuck";
    const result = outcome ?? (failure && { failure });
    return result ? withVolume(record, name, afterMove(volume, result.failure)) : record;
  }

  #start(key: string, app: string, name: string, volume: VolumeRecord): Attempt {
    const attempt: Attempt = { key, abort: new AbortController(), progressAt: this.#clock.now() };
    this.#attempts.set(app, attempt);
    const signal = AbortSignal.any([attempt.abort.signal, this.#over]);
    const open = (member: NamedMember | undefined, op: string, epoch: number): Stream => {
      const body: Json = { op, app, name, marker: { id: volume.id, epoch } };
      return openStream(
        { signal, idleMs: 0 },
        (all) => {
          // Without a clock, a stream to this member itself would get no credit.
          all.pipe.watchIdle(this.#clock, VOLUMES_SERVICE);
          return this.#calls.call(member?.id as NodeId, { service: VOLUMES_SERVICE, body, ...all });
        },
      );
    };
    const copy = async () => {
      await using source = open(volume.holder, "send", volume.epoch);
      await using target = open(volume.movingTo, "receive", volume.epoch + 1);
      const relay = async () => {
        // Its result says why the target takes no more.
        for await (const chunk of source) {
          await target.send(chunk).catch(() => target.result);
          attempt.progressAt = this.#clock.now();
        }
        target.end();
        await target.result;
      };
      await Promise.race([target.result, relay()]);
    };
    void copy().then(() => ({}), (error) => ({ failure: messageOf(error) })).then((outcome) => {
      if (!signal.aborted) attempt.outcome = outcome;
      this.#ended();
    });
    return attempt;
  }
}
