import type { Millis, ProcessFence } from "../../../../base/core/mod.ts";
import { openStream, type Stream } from "../../../../base/streams/mod.ts";
import type { Markers, NamedMember, StandbyRecord } from "../../records.ts";
import { STANDBY_SERVICE } from "../../data_services.ts";
import { isBrokenDisk, STAGED_ROUND } from "../../volumes/mod.ts";
import { type ConfirmedRound, describeStandby, type StandbyRequest } from "../messages.ts";
import type { RoundOrder, RoundSender, SentRound } from "../rounds/mod.ts";
import { generationOf } from "../rules/mod.ts";
import type { AppContext } from "./dependencies.ts";

/**
 * Sends rounds (copies of the volumes' files) from their holder, this member, to one standby. A new
 * link replaces this one when the standby changes, or the volumes' generation does, as after a
 * restore.
 *
 * A round's number is stored beside the volumes before the round is committed. A standby with a
 * higher number therefore shows that the holder's disk has gone back in time.
 */
export class StandbyLink {
  readonly member: NamedMember;
  /** Set once the standby has been seen to have later files than the holder. */
  isBehind = false;
  /** Set while the holder's disk refuses writes, as it does after an I/O error. */
  isUnwritable = false;
  readonly #context: AppContext;
  readonly #fence: ProcessFence;
  readonly #volumes: Markers;
  readonly #generation: string;
  readonly #abort = new AbortController();
  readonly #signal: AbortSignal;
  readonly #onChange: () => void;
  #sender: RoundSender | undefined;
  /** The standby's round. `at` is the moment of its files, on the monotonic clock. */
  #last: Pick<ConfirmedRound, "number" | "barrier" | "pausedMs"> & { at: Millis } | undefined;

  /** `onChange` is called when files have changed since the last round. */
  constructor(
    context: AppContext,
    fence: ProcessFence,
    member: NamedMember,
    volumes: Markers,
    onChange: () => void,
  ) {
    this.#onChange = onChange;
    this.member = member;
    this.#context = context;
    this.#fence = fence;
    this.#volumes = volumes;
    this.#generation = generationOf(volumes);
    this.#signal = AbortSignal.any([this.#abort.signal, context.over]);
  }

  /** Whether a record still asks for this link. */
  serves({ member, volumes }: StandbyRecord): boolean {
    return member?.id === this.member.id && generationOf(volumes) === this.#generation;
  }

  /** See `RoundSender.largest`. */
  get largest(): RoundSender["largest"] {
    return this.#sender?.largest;
  }

  /** Counts the former holder's files as round 0. Call it before any program writes here. */
  async startFromHandover(settled: Promise<void>): Promise<void> {
    this.#last = { number: 0, barrier: 0, pausedMs: 0, at: this.#context.node.ports.clock.now() };
    await settled;
    await (await this.#openSender()).startFromHandover(this.#source(), this.#fence);
  }

  /** Whether the standby has confirmed every change so far. */
  async isCurrent(): Promise<boolean> {
    return await this.#sender?.isCurrent(this.#fence) === true && !this.#signal.aborted;
  }

  /** The round that the standby is known to have. */
  confirmed(): ConfirmedRound | undefined {
    if (this.#last === undefined) return undefined;
    const { at, ...round } = this.#last;
    const ageMs = Math.ceil(this.#context.node.ports.clock.now() - at);
    return { ...round, ageMs, member: this.member.id, generation: this.#generation };
  }

  /** Asks the standby what it has, unless it is connected. Throws if it may get no round. */
  async compare(): Promise<void> {
    const { app, members, volumes: { disk }, node: { ports: { clock } } } = this.#context;
    // A repaired disk must be noticed even if the standby is away.
    if (this.isUnwritable) await this.#recordNumber(await disk.lastRoundSent(app));
    if (this.#sender?.isConnected) return;
    const wanted = { app, generation: this.#generation };
    const { round } = await describeStandby(members, this.member.id, wanted, this.#signal);
    this.isBehind ||= (round?.number ?? 0) > await disk.lastRoundSent(app);
    if (this.isBehind) throw new Error("it has later files than the holder");
    if (this.#last !== undefined && this.#last.number <= (round?.number ?? -1)) return;
    // This node has restarted, or the standby has lost a round. The stored round's time is from
    // this machine's clock, so its age is known; round 0 has the master's time, and is unusable.
    // The round's `barrier` (the record's version when it began) is forgotten. Reporting 0 lets a
    // standby stay eligible for failover, but not become so.
    const ageMs = clock.wallTime() - (round?.capturedAt ?? Infinity);
    const isUsable = round && round.number > 0 && ageMs >= 0 &&
      generationOf(round.volumes) === this.#generation;
    this.#last = isUsable
      ? { number: round.number, barrier: 0, pausedMs: 0, at: clock.now() - ageMs }
      : undefined;
  }

  /** Throws unless the files here are this generation's, and every writer is under the lease. */
  async verify(): Promise<void> {
    const { app, volumes: { disk }, isFenced } = this.#context;
    for (const [name, { id, epoch, hasImageUsers }] of Object.entries(this.#volumes)) {
      const { marker } = await disk.find({ app, name }) ?? {};
      const isCopy = marker?.id === id && marker.epoch <= epoch &&
        marker.hasImageUsers === hasImageUsers;
      if (!isCopy) throw new Error(`${name} is missing here`);
    }
    if (!isFenced(app)) throw new Error('a process of a release without "standby" still runs');
    this.#signal.throwIfAborted();
  }

  /** Sends a round. `compare` and `verify` must have succeeded just before. */
  async send(
    barrier: number,
    order: Pick<RoundOrder, "pauseMs" | "isFinal" | "isAwaited">,
  ): Promise<SentRound> {
    const { app, volumes: { disk } } = this.#context;
    const sender = await this.#openSender();
    const number = await disk.lastRoundSent(app) + 1;
    const followsCrash = disk.hasCrashed(app);
    // The number is synced beside the files, so that a response waits for the disk only once.
    const recorded = this.#recordNumber(number);
    const isSettled = Promise.allSettled([recorded]);
    if (!sender.isConnected) await recorded;
    const round = await sender.send({
      ...order,
      ...this.#source(),
      number,
      fence: this.#fence,
      followsCrash,
      open: (signal) => this.#open(number, signal),
      verify: () => recorded.then(() => this.verify()),
    }, this.#signal).finally(() => isSettled);
    this.#last = { number, barrier, pausedMs: round.pausedMs, at: round.capturedAtMonotonic };
    if (followsCrash) await disk.recordCrash(app, false);
    return round;
  }

  /** Interrupts the round in progress, and any later one. */
  abort(): void {
    this.#abort.abort();
  }

  /** Ends its processes. No round may be in progress. */
  async close(): Promise<void> {
    await this.#sender?.stop();
  }

  async #openSender(): Promise<RoundSender> {
    const { app, node: { ports }, processes, volumes: { disk } } = this.#context;
    if (this.#sender !== undefined) return this.#sender;
    const { RoundSender } = await this.#context.loadRounds();
    const directory = disk.homeOf({ app, name: STAGED_ROUND });
    const dependencies = { ports, processes, files: disk.files, directory };
    return this.#sender ??= new RoundSender(dependencies, this.#onChange);
  }

  #source(): Pick<RoundOrder, "volumes" | "directoryOf"> {
    const { app, volumes: { disk } } = this.#context;
    return { volumes: this.#volumes, directoryOf: (name) => disk.directoryOf({ app, name }) };
  }

  async #recordNumber(number: number): Promise<void> {
    const { app, volumes: { disk } } = this.#context;
    await disk.recordRoundSent(app, number).catch((error) => {
      this.isUnwritable = isBrokenDisk(error);
      throw error;
    });
    this.isUnwritable = false;
  }

  #open(number: number, signal: AbortSignal): Stream {
    const { app, members, node } = this.#context;
    const service = STANDBY_SERVICE.name;
    const body: StandbyRequest = { op: "receive", app, generation: this.#generation, number };
    return openStream({ signal, idleMs: 0 }, (options) => {
      options.pipe.watchIdle(node.ports.clock, service);
      return members.call(this.member.id, { service, body, ...options });
    });
  }
}
