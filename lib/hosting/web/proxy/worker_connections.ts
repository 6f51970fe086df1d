/** Tells when a worker whose TCP port is relayed can be stopped without failing a request. */
import { RELAY_QUIET_MS, RELAY_SESSION_MS } from "../limits.ts";
import type { TcpWorker } from "../relay_types.ts";
import { RelayedHttpTracker } from "./relayed_http_tracker.ts";
import type { RelayEnd } from "./splice.ts";
import type { StandbyWaits } from "./standby_waits.ts";

/** A wait for the connections that a worker had when it stopped getting new ones. */
interface Drain {
  readonly ends: readonly WorkerEnd[];
  readonly since: number;
  done(): void;
}

/** The open connections to this member's workers, from its own relays and from its peers. */
export class WorkerConnections {
  readonly #ends = new Set<WorkerEnd>();
  readonly #drains = new Set<Drain>();
  readonly #standbys: StandbyWaits;

  constructor(standbys: StandbyWaits) {
    this.#standbys = standbys;
  }

  /** Watches a new connection until it is closed. Use the result in its place. */
  watch(worker: TcpWorker, end: RelayEnd): RelayEnd {
    const onClose = () => this.#ends.delete(watched);
    const watched: WorkerEnd = new WorkerEnd(worker, end, this.#standbys, onClose);
    this.#ends.add(watched);
    return watched;
  }

  /**
   * Resolves in the first `sweep` that finds no request in flight to these ports. It needs no
   * timeout: the node stops the worker after `drainTimeoutMs`, which closes the connections.
   */
  drain(ports: readonly number[]): Promise<void> {
    const ends = [...this.#ends].filter(({ worker }) => ports.includes(worker.port));
    if (ends.length === 0) return Promise.resolve();
    for (const end of ends) end.isDraining = true;
    return new Promise((done) => this.#drains.add({ ends, since: performance.now(), done }));
  }

  /** Ends the drains that are over. `isServed` says whether a route has another ready worker. */
  sweep(now: number, isServed: (route: string) => boolean): void {
    for (const drain of this.#drains) {
      const { ends, since } = drain;
      // Closing can race with a new request, so clients first get time to see `Connection: close`.
      if (now >= since + RELAY_QUIET_MS) ends.forEach((end) => end.closeIfIdle(now));
      const isLate = now >= since + RELAY_SESSION_MS;
      const isAwaited = (end: WorkerEnd) =>
        end.isInUse(now) && !(isLate && end.isSession && !isServed(end.worker.program));
      if (ends.some(isAwaited)) continue;
      this.#drains.delete(drain);
      drain.done();
    }
  }
}

/** The worker's side of a relayed connection. */
class WorkerEnd implements RelayEnd {
  readonly worker: TcpWorker;
  isDraining = false;
  readonly #end: RelayEnd;
  readonly #standbys: StandbyWaits;
  readonly #onClose: () => void;
  readonly #http = new RelayedHttpTracker();
  /** `Infinity` while the client waits for an answer, or has yet to take the last bytes of one. */
  #quietSince = performance.now();
  #hasClientSpokenLast = false;
  #hasAnswered = false;
  #isSession = false;
  #isOver = false;

  constructor(worker: TcpWorker, end: RelayEnd, standbys: StandbyWaits, onClose: () => void) {
    this.worker = worker;
    this.#end = end;
    this.#standbys = standbys;
    this.#onClose = onClose;
  }

  /** Whether it has had several exchanges, like a database's, and cannot be asked to end. */
  get isSession(): boolean {
    return this.#isSession && this.#http.state === "unknown";
  }

  isInUse(now: number): boolean {
    return !this.#isOver && (this.#http.state !== "unknown" || !this.#isQuiet(now));
  }

  /** Closes an idle HTTP connection. Silence proves less in other protocols, so those stay open. */
  closeIfIdle(now: number): void {
    if (this.#http.state === "idle" && this.#isQuiet(now)) this.close();
  }

  #isQuiet(now: number): boolean {
    return now >= this.#quietSince + RELAY_QUIET_MS;
  }

  async read(): Promise<Uint8Array | null> {
    if (!this.#hasClientSpokenLast) this.#quietSince = performance.now();
    const bytes = await this.#end.read().catch((error) => {
      // An error would reset the client, which may still be receiving its last response.
      if (this.#isOver) return null;
      throw error;
    });
    if (bytes === null) {
      if (this.#http.awaitsUnsafeResponse) await this.#awaitStandby();
      this.#isOver = true;
      return null;
    }
    this.#quietSince = Infinity;
    this.#hasClientSpokenLast = false;
    this.#hasAnswered = true;
    const passed = this.#http.fromServer(bytes, this.isDraining);
    if (this.#http.mayAcknowledge) await this.#awaitStandby();
    return passed;
  }

  /** Throws, which closes the connection, if the client must not get what the worker has sent. */
  async #awaitStandby(): Promise<void> {
    const [app] = this.worker.program.split("/");
    if (!this.#standbys.has(app) || await this.#standbys.confirm(app)) return;
    throw new Error("The standby has not confirmed the response");
  }

  write(bytes: Uint8Array): Promise<void> {
    this.#http.fromClient(bytes);
    // A server may answer before it has the whole body of the request.
    this.#hasClientSpokenLast = this.#http.state !== "idle";
    this.#quietSince = this.#hasClientSpokenLast ? Infinity : performance.now();
    this.#isSession = this.#hasAnswered;
    return this.#end.write(bytes);
  }

  closeWrite(): Promise<void> {
    return this.#end.closeWrite();
  }

  close(): void {
    this.#isOver = true;
    this.#end.close();
    this.#onClose();
  }
}
