/**
 * Sends a *round*, a copy of the volumes at one moment, from their holder to the standby. *Live
 * passes* first send the *quiet* or *settled* files (whose next write will change their ctime)
 * while the programs run. It then pauses them to *stage* the rest (copy it locally), sends that,
 * and commits.
 */
import { sleep } from "../../../../base/core/mod.ts";
import { Channel } from "./channel.ts";
import { findDoubts } from "./doubts.ts";
import {
  CTIME_TICK_MS,
  FILE_COST_BYTES,
  LIVE_PASSES,
  QUIET_STAGED_BYTES,
  ROUNDS_PER_AUDIT,
} from "./limits.ts";
import { type Entry, isCurrent, type Listing, typeOf, visit } from "./listing.ts";
import { LiveVolumes, type Scan } from "./live_volumes.ts";
import { PauseBackoff } from "./pause_backoff.ts";
import { type Changes, findChanges, planUpdate } from "./plan.ts";
import { CopyMemory, RemoteCopy } from "./remote_copy.ts";
import {
  type FencedOrder,
  needsPool,
  type RoundDependencies,
  type RoundOrder,
  type SentRound,
} from "./round.ts";
import { checkRsync, COMPARE } from "./rsync.ts";
import { Shell } from "./shell.ts";
import { LIVE, STAGE } from "./stage.ts";

/** A round in flight. */
interface Sending {
  readonly order: FencedOrder;
  readonly volumes: LiveVolumes;
  readonly copy: RemoteCopy;
  /** See {@linkcode findDoubts}. */
  readonly doubted: Set<string>;
}

/** Sends rounds to one standby, one at a time. */
export class RoundSender {
  readonly #dependencies: RoundDependencies;
  readonly #memory = new CopyMemory();
  readonly #backoff: PauseBackoff;
  readonly #stopped = new AbortController();
  #idle: Promise<unknown> = Promise.resolve();
  /** The rounds that have succeeded since the last failure. */
  #successesInRow = 0;
  /** The scan before a live pass, until the next scan checks it, even in a later round. */
  #uncheckedPass: Scan | undefined;

  /** Starts nothing until the first round. */
  constructor(dependencies: RoundDependencies) {
    this.#dependencies = dependencies;
    this.#backoff = new PauseBackoff(dependencies.ports.clock);
  }

  /**
   * Sends a round, and resolves once it is durable on the standby.
   *
   * @throws {Error} with the cause and the remedy, for operators. It is a `ClusterError` if the
   * standby or the connection has failed.
   */
  send(order: RoundOrder, signal: AbortSignal): Promise<SentRound> {
    const { files, directory } = this.#dependencies;
    const fence = order.fence ?? {
      isEmpty: false,
      pause: () => Promise.resolve({ resume: () => Promise.resolve(true) }),
      mappedInodes: () => Promise.resolve(new Set<string>()),
      [Symbol.dispose]() {},
    };
    const sent = this.#connect({ ...order, fence }, AbortSignal.any([signal, this.#stopped.signal]))
      .catch(
        async (error) => {
          this.#successesInRow = 0;
          await files.remove(`${directory}/${STAGE}`).catch(() => {});
          throw error;
        },
      );
    this.#idle = sent.catch(() => {});
    return sent;
  }

  /** Ends a round in flight, and waits for its tools. The caller deletes the directory. */
  async stop(): Promise<void> {
    this.#stopped.abort(new Error("the holder has stopped sending rounds"));
    await this.#idle;
  }

  async #connect(order: FencedOrder, signal: AbortSignal): Promise<SentRound> {
    const { ports, files, directory } = this.#dependencies;
    signal.throwIfAborted();
    if (!files.info(directory)) await files.createDirectory(directory, 0o700);
    await using stream = order.open(signal);
    using channel = new Channel(ports.clock, {
      peer: "standby",
      incoming: stream,
      send: (chunk) => stream.send(chunk),
    }, signal);
    const mounts = Object.keys(order.volumes).map((name) => ({
      from: order.directoryOf(name),
      to: `${LIVE}/${name}`,
      isReadOnly: true,
    }));
    const hasImageUsers = needsPool(order);
    const sandbox = { ...this.#dependencies, mounts, hasImageUsers, signal: channel.signal };
    // Paused programs wait for this shell, so it runs at the node's priority.
    await using shell = new Shell({ ...sandbox, priority: "node" });
    await checkRsync(shell, "holder");
    const volumes = new LiveVolumes(sandbox, shell, order);
    const copy = new RemoteCopy(this.#memory, channel, sandbox);
    const sending = { order, volumes, copy, doubted: new Set<string>() };
    const { capturedAt, capturedAtMonotonic } = await this.#sendRound(sending);
    await channel.wait(stream.result);
    this.#successesInRow++;
    return { capturedAt, capturedAtMonotonic, pausedMs: volumes.pausedMs };
  }

  async #sendRound(sending: Sending): Promise<Scan> {
    const { order, volumes, copy } = sending;
    const memory = this.#memory;
    const isKnown = await copy.greet();
    // An audit lists the standby's files again. One follows every failed round, which resets the
    // count and may have left those files in any state.
    const needsAudit = !isKnown || this.#successesInRow % ROUNDS_PER_AUDIT === 0;
    if (needsAudit) await copy.audit();

    let scan = await this.#scan(sending);
    const isIdle = !needsAudit && await volumes.matchesRound(scan, memory.entries);
    if (!isIdle) {
      await copy.prepare();
      await volumes.clearStage();
      scan = await this.#sendQuietFiles(sending, scan);
      if (!isCopied(scan)) scan = await this.#sendRest(sending, scan);
    }
    await order.verify();
    await copy.commit(scan.capturedAt, order.followsCrash, isIdle ? undefined : scan.entries);
    memory.entries = scan.entries;
    return scan;
  }

  /** Scans without a pause. What the last pass may have got wrong counts as changed. */
  async #scan({ volumes, doubted }: Sending): Promise<Scan> {
    const { entries } = this.#memory;
    const scan = await volumes.scan(entries);
    if (this.#uncheckedPass === undefined) return scan;
    const doubts = await findDoubts(this.#uncheckedPass, scan.entries, doubted);
    this.#uncheckedPass = undefined;
    await visit(doubts, (path) => {
      const entry = entries.get(path);
      if (entry) entries.set(path, { ...entry, isSettled: false });
    });
    return doubts.size === 0 ? scan : { ...scan, ...await findChanges(scan.entries, entries) };
  }

  /** Sends files while the programs run, until few are left for a pause. Returns the last scan. */
  async #sendQuietFiles(sending: Sending, first: Scan): Promise<Scan> {
    const { fence, pauseMs } = sending.order;
    const { clock } = this.#dependencies.ports;
    // The last round may have failed because its pause was too short, or its stage too large.
    const avoidsPause = fence.isEmpty || this.#successesInRow === 0 ||
      first.durationMs > pauseMs / 2;
    let scan = first;
    for (let pass = 0; pass < LIVE_PASSES && !isCopied(scan); pass++) {
      const quiet = scan.changed.filter(({ isSettled }) => isSettled);
      const isAllQuiet = quiet.length === scan.changed.length;
      // If the programs have just stopped, their last writes settle within a tick.
      if (fence.isEmpty && !isAllQuiet && pass === 0) await sleep(clock, CTIME_TICK_MS);
      else if (isBulky(quiet) || (isAllQuiet && avoidsPause)) await this.#sendPass(sending, scan);
      else break;
      scan = await this.#scan(sending);
    }
    return scan;
  }

  /** Sends the settled changes of a scan straight from the volumes. */
  async #sendPass({ order, volumes, copy }: Sending, scan: Scan): Promise<void> {
    await volumes.awaitWrites();
    await volumes.syncAll();
    this.#uncheckedPass = scan;
    const { changed, removed } = await this.#compareSimilar(copy, scan);
    const quiet = changed.filter(({ isSettled }) => isSettled);
    const plan = await planUpdate(scan.entries, { changed: quiet, removed });
    await (order.fence.isEmpty ? copy.sendStill(plan, LIVE) : copy.sendLive(plan));
  }

  /**
   * Compares the files that look like their copies, as all do after a restart. Replacing them would
   * take their space again on the standby. Returns the changes that are left.
   */
  async #compareSimilar(copy: RemoteCopy, scan: Scan): Promise<Changes> {
    const similar: Listing = new Map();
    await visit(scan.changed, (entry) => {
      const old = this.#memory.entries.get(entry.path);
      const isSimilar = typeOf(entry) === "f" && old?.attributes === entry.attributes;
      if (isSimilar && entry.isSettled && !isCurrent(old, entry)) similar.set(entry.path, entry);
    });
    if (!isBulky([...similar.values()])) return scan;
    await copy.sendLive({ removed: [], sent: similar, bytes: 0 }, COMPARE);
    return await findChanges(scan.entries, this.#memory.entries);
  }

  /** Stages the remaining changes in a pause, and sends them. Returns the scan of that moment. */
  async #sendRest(sending: Sending, latest: Scan): Promise<Scan> {
    const { order, volumes, copy } = sending;
    if (!order.fence.isEmpty) await this.#checkPauseIsUseful(sending, latest);
    const { scan, plan } = await this.#backoff.record(
      volumes.capture(latest, this.#memory.entries),
    );
    await volumes.sync(plan);
    await copy.sendStill(plan, STAGE);
    return scan;
  }

  /** After a failure, throws if this round would fail too: on the standby, or for lack of time. */
  async #checkPauseIsUseful({ volumes, copy }: Sending, latest: Scan): Promise<void> {
    if (this.#successesInRow > 0 && !this.#backoff.needsRehearsal) return;
    const expected = await planUpdate(latest.entries, latest);
    await copy.checkRoom(expected.bytes);
    if (!this.#backoff.needsRehearsal) return;
    await volumes.rehearse(latest, expected);
    await volumes.clearStage();
  }
}

/** Whether some entries are worth a run of rsync of their own. */
function isBulky(entries: readonly Entry[]): boolean {
  return entries.reduce((sum, { bytes }) => sum + bytes + FILE_COST_BYTES, 0) > QUIET_STAGED_BYTES;
}

/**
 * Whether the standby has the volumes as they were when a scan began. That needs no pause: each
 * entry was copied before that moment, and was found unchanged after it.
 */
function isCopied({ outcome, changed, removed }: Scan): boolean {
  return outcome.status === 0 && changed.length === 0 && removed.length === 0;
}
