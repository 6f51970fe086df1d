import {
  ClusterError,
  diskMessageOf,
  isoTime,
  type Millis,
  Semaphore,
} from "../../../../base/core/mod.ts";
import type { ServedCall } from "../../../../base/rpc/mod.ts";
import { nextEvent } from "../../dependencies.ts";
import { DEPLOY_TICK_MS } from "../../limits.ts";
import type { Assignment } from "../../rollout/mod.ts";
import { type Marker, named, PREVIOUS_COPIES, STORED_ROUND } from "../../volumes/mod.ts";
import { ROUND_INTERVAL_MS } from "../limits.ts";
import type { StoredRound } from "../messages.ts";
import type { KeptVolume, Round, RoundStore } from "../rounds/mod.ts";
import { generationOf } from "../rules/mod.ts";
import type { AppContext } from "./dependencies.ts";
import { keepRound, pruneKeptRounds } from "./kept_rounds.ts";

/**
 * The standby's side: it receives *rounds* (copies of the volumes) from their *holder*. A round is
 * valid for one *generation*, which ends when the volumes are restored or change their holder.
 *
 * This class also *settles* the member's directories: it moves each to where the application's
 * record wants it. Every move is one rename, so a crash between two of them loses nothing.
 *
 *                    promotion                      failover
 *     stored round ────────────► the volume ─────────────────► previous copy
 *          │       ◄────────────                                     ▲
 *          │         handover                                        │
 *          └───────── no longer the standby of that generation ──────┘
 */
export class LocalCopies {
  readonly #context: AppContext;
  /** Serializes the changes of the stored round. */
  readonly #turn = new Semaphore(1);
  #store: Promise<RoundStore> | undefined;
  /** The `layoutOf` that the directories match. */
  #settledLayout: string | undefined;
  #receiving = new AbortController();
  #hasHeardHolder = false;
  #pruneAt: Millis = 0;

  constructor(context: AppContext) {
    this.#context = context;
  }

  /** Whether the directories match the last assignment. */
  get isSettled(): boolean {
    return this.#settledLayout === layoutOf(this.#context.assignment());
  }

  /** Keeps the directories settled, until the context is over. */
  async run(): Promise<void> {
    const { app, node, onAssigned, over, log } = this.#context;
    let warned: string | undefined;
    while (!over.aborted) {
      const failure = await this.settle().then(() => undefined, diskMessageOf);
      if (failure && failure !== warned) log(app, "warning", `Cannot move a copy: ${failure}`);
      warned = failure;
      await nextEvent(node.ports.clock, onAssigned, DEPLOY_TICK_MS, over);
    }
    await this.#turn.run(() => Promise.resolve());
  }

  /** Makes the directories match the last assignment, or throws why they cannot yet. */
  async settle(): Promise<void> {
    while (!this.isSettled) {
      this.#receiving.abort(new Error("the standby or its generation has changed"));
      await this.#turn.run(async () => {
        if (this.isSettled) return;
        const assignment = this.#context.assignment();
        await this.#arrange(assignment);
        this.#settledLayout = layoutOf(assignment);
      });
    }
  }

  /** What this member has as the standby. */
  async describe(): Promise<StoredRound> {
    await this.settle();
    const round = await (await this.#openStore()).read();
    const { number = 0, capturedAt = 0, volumes } = round ?? {};
    return {
      ...volumes && { round: { number, capturedAt, volumes } },
      hasHeardHolder: this.#hasHeardHolder,
    };
  }

  /**
   * Stores the rounds of a stream. It interrupts an earlier one, which the holder must have given
   * up.
   */
  async receive(
    { generation, number }: { readonly generation: string; readonly number: number },
    call: ServedCall,
  ): Promise<void> {
    const { app, node, assignment, volumes: { disk }, over } = this.#context;
    await this.settle();
    const { holder, member, volumes = {}, needsAdoption } = assignment().standby ?? {};
    const isExpected = holder?.id === call.from && member?.id === node.id && !needsAdoption &&
      generationOf(volumes) === generation && call.pipe !== undefined;
    if (!isExpected) {
      throw new ClusterError("FORBIDDEN", "Only the holder sends rounds, as streams");
    }
    this.#receiving.abort(new Error("a later round has begun"));
    this.#receiving = new AbortController();
    const signal = AbortSignal.any([this.#receiving.signal, call.signal, over]);
    await this.#turn.run(async () => {
      signal.throwIfAborted();
      const store = await this.#openStore();
      const stored = await store.read();
      if (number <= (stored?.number ?? 0)) throw new Error("it has a later round");
      // Any new round can end as a previous copy, which only an operator deletes.
      for (const name of Object.keys(volumes).filter((name) => !named(stored?.volumes, name))) {
        if ((await disk.previous({ app, name })).length < PREVIOUS_COPIES) continue;
        throw new Error(`it has ${PREVIOUS_COPIES} previous copies of ${name}: delete one`);
      }
      for (const marker of Object.values(volumes)) await disk.admit(marker);
      await disk.ensureApp(app);
      const keep = (kept: KeptVolume) =>
        keepRound(this.#context, kept, volumes[kept.name] as Marker);
      const committed = () => this.#afterRound(Object.keys(volumes));
      await store.receive({ number, volumes, keep, committed }, call, signal);
    }).catch((cause) => {
      throw new ClusterError("STORE_FAILED", diskMessageOf(cause), { cause });
    });
  }

  #afterRound(names: readonly string[]): void {
    const { app, node } = this.#context;
    this.#hasHeardHolder = true;
    if (node.ports.clock.now() < this.#pruneAt) return;
    this.#pruneAt = node.ports.clock.now() + ROUND_INTERVAL_MS;
    // A copy that cannot be deleted stays until the next attempt.
    for (const name of names) pruneKeptRounds(this.#context, { app, name }).catch(() => {});
  }

  #openStore(): Promise<RoundStore> {
    const { app, node: { ports }, processes, volumes: { disk } } = this.#context;
    const directory = disk.homeOf({ app, name: STORED_ROUND });
    return this.#store ??= this.#context.loadRounds()
      .then(({ RoundStore }) => new RoundStore({ ports, processes, files: disk.files, directory }));
  }

  async #arrange(assignment: Partial<Assignment>): Promise<void> {
    const { app, node, volumes: { changes, disk } } = this.#context;
    const { standby } = assignment;
    const store = await this.#openStore();
    const round = await store.read();
    for (const [name, marker] of Object.entries(round?.volumes ?? {})) {
      await changes.run(() => this.#placeStored(assignment, round as Round, name, marker));
    }
    for (const name of Object.keys(standby?.volumes ?? {})) {
      await changes.run(() => this.#retireOwn(assignment, name));
    }
    if (standby?.member?.id === node.id || await store.read() !== undefined) return;
    this.#store = undefined;
    await disk.delete({ app, name: STORED_ROUND });
  }

  /** Promotes one volume of the stored round, or sets it aside if no round will update it. */
  async #placeStored(
    { standby, volumes }: Partial<Assignment>,
    { capturedAt }: Round,
    name: string,
    marker: Marker,
  ): Promise<void> {
    const { app, node, volumes: { disk }, log } = this.#context;
    const expected = standby?.member?.id === node.id ? named(standby.volumes, name) : undefined;
    const isOfVolume = (other: Marker) =>
      other.id === marker.id && other.hasImageUsers === marker.hasImageUsers;
    if (expected && isOfVolume(expected) && expected.epoch === marker.epoch) return;
    const store = await this.#openStore();
    const take = (to: string) => store.take(name, to);
    const volume = named(volumes, name);
    const copy = `The standby's copy of ${name}, from ${isoTime(capturedAt)},`;
    const isPromoted = volume?.holder?.id === node.id && isOfVolume(volume) &&
      volume.epoch === marker.epoch + 1 && volume.promotedEpoch === volume.epoch;
    if (isPromoted) {
      await disk.setAside({ app, name });
      await disk.moveIn({ app, name }, volume, take);
      return log(app, "info", `${copy} is now the volume`);
    }
    const previous = await disk.nextPrevious({ app, name });
    await disk.moveInPrevious(previous, marker, take);
    log(app, "info", `${copy} is kept as a previous copy in ${disk.directoryOf(previous)}`);
  }

  /** Moves a former holder's files away from where programs would find them. */
  async #retireOwn({ standby, volumes }: Partial<Assignment>, name: string): Promise<void> {
    const { app, node, volumes: { disk }, useOf, log } = this.#context;
    const place = { app, name };
    const volume = named(volumes, name);
    if (!standby || !volume || volume.holder?.id === node.id || volume.movingTo) return;
    const { marker } = await disk.find(place) ?? {};
    if (marker?.id !== volume.id || marker.epoch >= volume.epoch) return;
    if (useOf(place) !== undefined) throw new Error(`the programs on ${name} are still stopping`);
    const store = await this.#openStore();
    const { member, handedOver } = standby;
    const isStored = named((await store.read())?.volumes, name) !== undefined;
    // A disk that was restored from a snapshot has older files than those that were handed over.
    const isLastRound = handedOver && await disk.lastRoundSent(app) >= handedOver.round;
    if (member?.id === node.id && isLastRound && !isStored) {
      const round = { number: 0, capturedAt: handedOver.at, volumes: standby.volumes };
      await store.keep(round, name, disk.directoryOf(place));
      // A handover counts as contact with the holder, unless it may predate this node's start.
      this.#hasHeardHolder ||= this.#settledLayout !== undefined;
      // Usually only the marker (the file with the volume's id) is left, which this deletes.
      return await disk.setAside(place);
    }
    const previous = await disk.nextPrevious(place);
    await disk.rename(place, previous);
    const directory = disk.directoryOf(previous);
    const text = `${name} is now on ${volume.holder?.name}. Its old files may have writes that ` +
      `never reached the standby: fetch those from ${directory} on ${node.self.name}`;
    log(app, "warning", text);
  }
}

/** A string that changes whenever a directory may have to move. */
function layoutOf({ standby, volumes = {} }: Partial<Assignment>): string {
  return [standby?.member?.id, generationOf(standby?.volumes ?? {}), generationOf(volumes)].join();
}
