/** Sends *rounds*, copies of the volumes at one moment, from their holder to the standby. */
import { type Millis, onAbort, type ProcessFence } from "../../../../base/core/mod.ts";
import type { Stream } from "../../../../base/streams/mod.ts";
import { Captures, PauseTooShort } from "./capture.ts";
import { type Base, Channel, type Greeting } from "./channel.ts";
import { OPEN_ROUND_MS } from "./limits.ts";
import { LiveVolumes } from "./live_volumes.ts";
import type { Stamp } from "./previous_holder.ts";
import { RsyncCopy } from "./previous_standby.ts";
import { type LargeFile, type PassReport, type ProgramEvent, shownPath } from "./program/mod.ts";
import { openRemoteCopy, type RemoteCopy } from "./remote_copy.ts";
import type { RoundDependencies, RoundOrder, RoundSource, SentRound } from "./round.ts";

/** An open stream to the standby. */
interface Connection {
  readonly stream: Stream;
  readonly channel: Channel;
  /** Set once the standby has greeted. */
  copy?: RemoteCopy;
  /** When a round that cannot finish is given up. A first round never is. */
  giveUpAt?: Millis | undefined;
}

/** The feed has missed changes. */
class FeedGap extends Error {
  constructor() {
    super("files change faster than they can be followed: raise fs.inotify.max_queued_events");
  }
}

const LACKS_WATCHES = "the kernel does not allow watching all directories: run muster machine " +
  "upgrade, or raise fs.inotify.max_user_watches and max_user_instances";

/** Sends rounds to one standby. Only `stop` may be called during another call. */
export class RoundSender {
  readonly #dependencies: RoundDependencies;
  readonly #onChange: (() => void) | undefined;
  readonly #id: string = crypto.randomUUID();
  readonly #captures: Captures;
  readonly #stopped = new AbortController();
  #idle: Promise<unknown> = Promise.resolve();
  #volumes: LiveVolumes | undefined;
  #connection: Connection | undefined;
  /** The standby's round, of which the feed knows every difference from the volumes. */
  #base: Base | undefined;
  /** Whether the last attempt at a round has succeeded. */
  #hasSucceeded = false;
  #largest: LargeFile | undefined;

  /** Starts nothing yet. Once rounds have begun, `onChange` is called when another is due. */
  constructor(dependencies: RoundDependencies, onChange?: () => void) {
    this.#dependencies = dependencies;
    this.#onChange = onChange;
    this.#captures = new Captures(dependencies.ports.clock);
  }

  /** Whether the next round needs no new stream. */
  get isConnected(): boolean {
    return this.#connection?.channel.signal.aborted === false;
  }

  /** The largest file that the last round has read so far, if it is large. Its path is text. */
  get largest(): LargeFile | undefined {
    return this.#largest && { ...this.#largest, path: shownPath(this.#largest.path) };
  }

  /** Starts the feed while the volumes equal the standby's round 0, which saves comparing them. */
  startFromHandover(source: RoundSource, fence: ProcessFence): Promise<void> {
    return this.#track(async () => {
      const { reader } = await this.#watch(source);
      await reader.call("gap");
      if (fence.isEmpty) this.#base = { number: 0 };
    });
  }

  /** Whether the standby has confirmed every change so far, apart from those of logs. */
  isCurrent(fence: ProcessFence): Promise<boolean> {
    const volumes = this.#volumes;
    if (!this.#hasSucceeded || volumes === undefined) return Promise.resolve(false);
    return volumes.refreshMappings(fence, true).then(() => volumes.reader.call("hasChanges"))
      .then((hasChanges) => !hasChanges, () => false);
  }

  /**
   * Sends a round, and resolves once it is durable on the standby.
   *
   * @throws {Error} with the cause and the remedy, for operators. It is a `ClusterError` if the
   * standby or the connection has failed.
   */
  send(order: RoundOrder, signal: AbortSignal): Promise<SentRound> {
    const attempt = () => this.#attempt(order, signal);
    const retry = (error: unknown) => error instanceof FeedGap ? attempt() : Promise.reject(error);
    return this.#track(() => attempt().catch(retry));
  }

  /** Ends a round in flight, and waits for its tools. The caller deletes the directory. */
  async stop(): Promise<void> {
    this.#stopped.abort(new Error("the holder has stopped sending rounds"));
    await this.#idle;
    await this.#disconnect();
    await this.#volumes?.stop();
  }

  #track<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = work();
    this.#idle = result.catch(() => {});
    return result;
  }

  async #attempt(order: RoundOrder, signal: AbortSignal): Promise<SentRound> {
    const stopListening = onAbort(signal, () => this.#fail(signal.reason));
    this.#hasSucceeded = false;
    this.#largest = undefined;
    try {
      const isNew = !this.isConnected || this.#volumes?.reader.hasEnded === true;
      const isCompared = isNew && await this.#connect(order, signal);
      const round = await this.#sendRound(order, isCompared);
      this.#hasSucceeded = true;
      return round;
    } catch (error) {
      const { channel, giveUpAt = 0, copy } = this.#connection ?? {};
      const cause = channel?.signal.aborted ? channel.signal.reason : error;
      const isResumable = cause instanceof PauseTooShort && copy?.transfer === undefined &&
        this.#dependencies.ports.clock.now() < giveUpAt;
      if (!isResumable) await this.#disconnect();
      throw cause;
    } finally {
      stopListening();
    }
  }

  /** Opens a stream. If the feed cannot tell what the standby lacks, it compares, and says so. */
  async #connect(order: RoundOrder, signal: AbortSignal): Promise<boolean> {
    await this.#disconnect();
    signal.throwIfAborted();
    const stopped = this.#stopped.signal;
    stopped.throwIfAborted();
    const stream = order.open(stopped);
    const channel = new Channel(this.#dependencies.ports.clock, {
      peer: "standby",
      incoming: stream,
      send: (chunk) => stream.send(chunk),
    }, stopped);
    const connection: Connection = this.#connection = { stream, channel };
    const greeting = await channel.receive<Greeting & { stamp: Stamp | null }>();
    const known = this.#isKnown(greeting) ? this.#volumes : undefined;
    const volumes = known ?? await this.#watch(order);
    const sandbox = { ...volumes.sandbox, signal: channel.signal };
    const [gap, copy] = await Promise.all([
      volumes.reader.call("gap"),
      greeting.base
        ? openRemoteCopy(channel, sandbox)
        : new RsyncCopy(channel, sandbox, this.#id, order.number),
    ]);
    connection.copy = copy;
    if (!greeting.hasRound) connection.giveUpAt = Infinity;
    this.#checkGap(gap, order, known === undefined);
    if (known !== undefined) return false;
    await (greeting.isEmpty ? volumes.reader.call("markAll") : volumes.compare(copy, true));
    // No round sends what the standby already has, but the holder may not have synced it.
    if (order.fence && !greeting.isEmpty) await volumes.reader.call("syncAll");
    if (greeting.hasRound) this.#base = greeting.base;
    return true;
  }

  /** Whether the standby has `#base`, or a later round of ours whose confirmation was lost. */
  #isKnown({ hasRound, base, stamp }: Greeting & { stamp: Stamp | null }): boolean {
    const known = this.#base;
    if (!hasRound || known === undefined || this.#volumes?.reader.hasEnded) return false;
    if (base === undefined) return stamp?.sender === this.#id && stamp.sequence === known.number;
    if (base.sender === this.#id) return base.number >= known.number;
    return base.sender === known.sender && base.number === known.number;
  }

  /** Starts a new feed. */
  async #watch(source: RoundSource): Promise<LiveVolumes> {
    const { files, directory } = this.#dependencies;
    this.#base = undefined;
    await this.#volumes?.stop();
    if (!files.info(directory)) await files.createDirectory(directory, 0o700);
    // 0.8.0 kept copies of files here.
    await files.remove(`${directory}/stage`).catch(() => {});
    const sandbox = { ...this.#dependencies, signal: this.#stopped.signal };
    return this.#volumes = new LiveVolumes(
      sandbox,
      source,
      (event, data) => this.#onEvent(event, data).catch((error) => this.#fail(error)),
    );
  }

  async #sendRound(order: RoundOrder, isCompared: boolean): Promise<SentRound> {
    const { number, fence, isFinal, followsCrash } = order;
    const volumes = this.#volumes as LiveVolumes;
    const { reader } = volumes;
    const connection = this.#connection as Connection;
    const copy = connection.copy as RemoteCopy;
    connection.giveUpAt ??= this.#dependencies.ports.clock.now() + OPEN_ROUND_MS;
    if (isFinal && !isCompared) await volumes.compare(copy, false);
    if (isFinal) {
      // This pass too reads only the end of a log.
      await reader.call("pass", false);
      await reader.call("verifyLogs", Number.MAX_SAFE_INTEGER);
    }
    if (fence) await volumes.refreshMappings(fence, order.isAwaited === true);
    const pass = async (isPaused: boolean): Promise<PassReport> => {
      if (isPaused && fence) await volumes.scanMappings(fence);
      const report = await this.#pass(copy, reader, isPaused);
      this.#checkGap(report.gap, order, isCompared);
      return report;
    };
    const round = await this.#captures.capture(order, {
      pass,
      confirmGrowth: () => reader.call("confirmGrowth"),
      largest: () => this.#largest,
    });
    // A move's source may be read-only. After a handover, these files are the standby's copy.
    const needsSync = fence !== undefined && round.hasChanges;
    await Promise.all([reader.call("flush"), needsSync && reader.call("sync"), order.verify()]);
    connection.channel.signal.throwIfAborted();
    const { capturedAt } = round;
    await copy.commit({ op: "commit", number, sender: this.#id, capturedAt, followsCrash });
    this.#base = { number, sender: this.#id };
    connection.giveUpAt = undefined;
    reader.call("end", true).catch(() => {});
    // A standby of 0.8.0 takes one round in each stream.
    if (copy.transfer) {
      await connection.channel.wait(connection.stream.result).finally(() => this.#disconnect());
    } else volumes.checkIfDue(copy);
    return round;
  }

  async #pass(
    copy: RemoteCopy,
    reader: LiveVolumes["reader"],
    isPaused: boolean,
  ): Promise<PassReport> {
    const { clock } = this.#dependencies.ports;
    const startedAt = clock.now();
    const report = await reader.call("pass", isPaused);
    if (copy.transfer === undefined) return report;
    await reader.call("flush");
    if (!await copy.transfer()) return report;
    // rsync has read the files later, so only the next pass can tell whether they were still.
    return { ...report, isMoment: false, readMs: clock.now() - startedAt };
  }

  /** Without all watches, only a round that has compared every file while nothing ran is exact. */
  #checkGap(gap: PassReport["gap"], { fence, isFinal }: RoundOrder, isCompared: boolean): void {
    if (gap === undefined) return;
    this.#base = undefined;
    if (gap === "watches" && fence !== undefined && !isFinal) throw new Error(LACKS_WATCHES);
    if (gap === "overflow" || !isCompared) throw new FeedGap();
  }

  async #onEvent(event: ProgramEvent, data: Uint8Array): Promise<void> {
    const copy = this.#connection?.copy;
    if (event.op === "changed") this.#onChange?.();
    else if (event.op === "patches") await copy?.takePatches(data);
    else if (event.op === "hashes") {
      this.#volumes?.reader.notify("answer", await copy?.hashes(event.path, event.key) ?? null);
    } else if (event.bytes > (this.#largest?.bytes ?? 0)) {
      this.#largest = { path: event.path, bytes: event.bytes };
    }
  }

  /** Breaks the stream, and has the program leave its pass. */
  #fail(error: unknown): void {
    this.#connection?.channel.fail(error);
    if (this.#connection) this.#volumes?.reader.notify("interrupt");
  }

  /** Closes the stream. What the standby has not confirmed is due again. */
  async #disconnect(): Promise<void> {
    const connection = this.#connection;
    if (connection === undefined) return;
    this.#fail(new Error("the round has ended"));
    this.#connection = undefined;
    await this.#volumes?.reader.call("end", false).catch(() => {});
    await connection.stream[Symbol.asyncDispose]();
  }
}
