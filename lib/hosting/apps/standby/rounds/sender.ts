/** The steps of a round on the holder. */
import { sleep } from "../../../../base/core/mod.ts";
import { Channel } from "./channel.ts";
import {
  CTIME_TICK_MS,
  FILE_COST_BYTES,
  LIVE_PASSES,
  QUIET_STAGED_BYTES,
  ROUNDS_PER_AUDIT,
} from "./limits.ts";
import { type Entry, inodeOf, isSameVersion, type Listing, typeOf, visit } from "./listing.ts";
import { LIVE, LiveVolumes, type Scan, STAGE } from "./live_volumes.ts";
import { findChanges, planUpdate } from "./plan.ts";
import { CopyMemory, RemoteCopy } from "./remote_copy.ts";
import type { RoundDependencies, RoundOrder, SentRound } from "./round.ts";
import { checkRsync, COMPARE, REPLACE } from "./rsync.ts";
import { Shell } from "./shell.ts";

/** A round in flight. */
interface Sending {
  readonly order: RoundOrder;
  readonly volumes: LiveVolumes;
  readonly copy: RemoteCopy;
}

/** Sends rounds to one standby, one at a time. */
export class RoundSender {
  readonly #dependencies: RoundDependencies;
  readonly #memory = new CopyMemory();
  readonly #stopped = new AbortController();
  #idle: Promise<unknown> = Promise.resolve();
  /** The rounds that have succeeded since the last failure. */
  #streak = 0;
  /** The files that were seen to change during a round. Sending them early would be in vain. */
  #busyInodes = new Set<string>();

  /** Starts nothing until the first round. */
  constructor(dependencies: RoundDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Sends a round, and resolves once it is durable on the standby.
   *
   * @throws {Error} with the cause and the remedy, for operators.
   */
  send(order: RoundOrder, signal: AbortSignal): Promise<SentRound> {
    const { files, directory } = this.#dependencies;
    const sent = this.#connect(order, AbortSignal.any([signal, this.#stopped.signal])).catch(
      async (error) => {
        this.#streak = 0;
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

  async #connect(order: RoundOrder, signal: AbortSignal): Promise<SentRound> {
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
    const sandbox = { ...this.#dependencies, mounts, signal: channel.signal };
    // Paused programs wait for this shell.
    await using shell = new Shell({ ...sandbox, priority: "node" });
    await checkRsync(shell, "holder");
    const volumes = new LiveVolumes(sandbox, shell, order);
    const copy = new RemoteCopy(this.#memory, channel, sandbox);
    const { capturedAt, capturedAtMonotonic } = await this.#sendRound({ order, volumes, copy });
    await channel.wait(stream.result);
    this.#streak++;
    return { capturedAt, capturedAtMonotonic, pausedMs: volumes.pausedMs };
  }

  async #sendRound(sending: Sending): Promise<Scan> {
    const { order, volumes, copy } = sending;
    const memory = this.#memory;
    const isKnown = await copy.greet();
    const needsAudit = !isKnown || this.#streak % ROUNDS_PER_AUDIT === 0;
    if (needsAudit) await copy.audit();

    let scan = await volumes.scan(memory.entries);
    const isIdle = !needsAudit && await volumes.matchesRound(scan, memory.entries);
    if (!isIdle) {
      await copy.prepare();
      await volumes.clearStage();
      scan = await this.#sendQuietFiles(sending, scan);
      if (!isCopied(scan)) scan = await this.#sendRest(sending, scan);
    }
    await order.verify();
    await copy.commit(scan.capturedAt, isIdle ? undefined : scan.entries);
    memory.entries = scan.entries;
    return scan;
  }

  /** Sends files while the programs run, until few are left for a pause. Returns the last scan. */
  async #sendQuietFiles(sending: Sending, first: Scan): Promise<Scan> {
    const { order, volumes } = sending;
    const { clock } = this.#dependencies.ports;
    // The last pause may have been too short, or a scan alone would take much of the next.
    const avoidsPause = this.#streak === 0 ||
      clock.now() - first.capturedAtMonotonic > order.pauseMs / 2;
    if (this.#streak === 0 || order.fence.isEmpty) this.#busyInodes.clear();
    let scan = first;
    for (let pass = 0; pass < LIVE_PASSES && !isCopied(scan); pass++) {
      const quiet: Entry[] = [];
      await visit(scan.changed, (entry) => {
        if (entry.isSettled && !this.#busyInodes.has(inodeOf(entry))) quiet.push(entry);
      });
      const isAllQuiet = quiet.length === scan.changed.length;
      const cost = quiet.reduce((sum, { bytes }) => sum + bytes + FILE_COST_BYTES, 0);
      if (order.fence.isEmpty && !isAllQuiet && pass === 0) {
        // The programs have just stopped, so their last writes settle within a tick.
        await sleep(clock, CTIME_TICK_MS);
      } else if (
        cost > QUIET_STAGED_BYTES || (isAllQuiet && (avoidsPause || order.fence.isEmpty))
      ) {
        await this.#sendLive(sending, scan, quiet);
      } else break;
      const before = scan.entries;
      scan = await volumes.scan(this.#memory.entries);
      await this.#noteBusyFiles(before, scan);
    }
    return scan;
  }

  /** Files that look like their copies go first: a comparison takes no space on the standby. */
  async #sendLive({ volumes, copy }: Sending, scan: Scan, quiet: readonly Entry[]): Promise<void> {
    const similar: Listing = new Map();
    await visit(quiet, (entry) => {
      const old = this.#memory.entries.get(entry.path);
      const isCompared = old?.isSettled && isSameVersion(old, entry);
      if (typeOf(entry) === "f" && old?.attributes === entry.attributes && !isCompared) {
        similar.set(entry.path, entry);
      }
    });
    await volumes.awaitWrites();
    if (similar.size > 0) await copy.sendLive({ removed: [], sent: similar, bytes: 0 }, COMPARE);
    const { changed, removed } = await findChanges(scan.entries, this.#memory.entries);
    const isQuiet = new Set(quiet);
    const plan = await planUpdate(scan.entries, {
      removed,
      changed: changed.filter((entry) => isQuiet.has(entry)),
    });
    await copy.sendLive(plan, REPLACE);
  }

  /** Stages the remaining changes in a pause, and sends them. Returns the scan of that moment. */
  async #sendRest({ volumes, copy }: Sending, latest: Scan): Promise<Scan> {
    const { scan, plan } = await volumes.capture(latest, this.#memory.entries);
    await copy.sendStaged(plan);
    await this.#noteBusyFiles(latest.entries, scan);
    return scan;
  }

  /** A file is busy once it changes between two scans, and until the standby's copy is current. */
  async #noteBusyFiles(before: Listing, { changed }: Scan): Promise<void> {
    const busy = new Set<string>();
    await visit(changed, (entry) => {
      const old = before.get(entry.path);
      const hasChanged = old !== undefined && typeOf(entry) === "f" && !isSameVersion(old, entry);
      if (hasChanged || this.#busyInodes.has(inodeOf(entry))) busy.add(inodeOf(entry));
    });
    this.#busyInodes = busy;
  }
}

/**
 * Whether the standby has the volumes as they were when a scan began. That needs no pause: each
 * entry was copied before that moment, and was found unchanged after it.
 */
function isCopied({ outcome, changed, removed }: Scan): boolean {
  return outcome.status === 0 && changed.length === 0 && removed.length === 0;
}
