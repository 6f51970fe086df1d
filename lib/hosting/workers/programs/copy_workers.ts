/**
 * Monitors this member's copy (replica) of a replicated program, such as PostgreSQL. It reserves
 * the worker's ports, polls its `tcp.primary` URL, and tells the proxy whether it is the primary.
 */
import { type Clock, sleep } from "../../../base/core/mod.ts";
import { copyRoute } from "../../routes/mod.ts";
import type { CopyStatus } from "../../../base/wire/mod.ts";
import { CHECK_TIMEOUT_MS, COPY_FIGURES_MS, COPY_POLL_MS, COPY_SILENT_MS } from "../limits.ts";
import type { CopyIdentity, ProgramPlan } from "../program_options.ts";
import { CHECK_INTERVAL_MS, type WorkerNumber } from "../supervision/mod.ts";
import { TcpWorkers } from "./tcp_workers.ts";
import type { WebHost } from "./web_host.ts";
import { expandPorts, type WebProgram } from "./web_workers.ts";
import type { Worker } from "./worker.ts";

interface CopyProgram extends Pick<WebProgram, "name" | "input" | "warn"> {
  readonly plan: ProgramPlan;
  workerOf(number: WorkerNumber): Worker | undefined;
}

/** The copy's only worker process, and the latest results of polling it. */
interface Watched {
  readonly worker: WorkerNumber;
  /** The worker's ports, by the name of their environment variable. */
  readonly ports: Record<string, number> & { PORT: number };
  readonly ended: AbortController;
  answer?: Omit<CopyStatus, "id"> | undefined;
  /** Why the program's `check` has not passed; `undefined` if it has, or if there is none. */
  checkFailure?: string | undefined;
}

/** The identity under `muster dev`, which runs a single copy. */
const ONLY_COPY: CopyIdentity = { id: "copy1", number: 1, isRecorded: () => true };
const DOWN = { isPrimary: false, isReady: false, canTakeOver: false };

/**
 * The ports and the role of a program with `tcp.primary`. This class runs the health checks itself,
 * and the supervisor does not see them. A copy may be unready for hours, as while it clones the
 * primary, and that must neither restart it nor block the deploy of a fix.
 */
export class CopyWorkers extends TcpWorkers {
  readonly #host: WebHost;
  readonly #clock: Clock;
  readonly #program: CopyProgram;
  readonly #copy: CopyIdentity;
  #watched: Watched | undefined;

  constructor(host: WebHost, clock: Clock, program: CopyProgram) {
    super(host, program);
    this.#host = host;
    this.#clock = clock;
    this.#program = program;
    this.#copy = program.plan.copy ?? ONLY_COPY;
  }

  /** The worker's ports, by variable. */
  get variables(): Readonly<Record<string, number>> {
    return this.#watched?.ports ?? {};
  }

  get status(): CopyStatus {
    const { id } = this.#copy;
    if (this.#watched === undefined) return { id, ...DOWN, note: "its program is not running" };
    const { worker, answer, checkFailure } = this.#watched;
    if (this.#program.workerOf(worker)?.isKilled) return { id, ...DOWN, note: "it is stopping" };
    if (answer === undefined) return { id, ...DOWN, note: "its program does not answer" };
    if (checkFailure === undefined) return { id, ...answer };
    return { id, note: checkFailure, ...answer, isReady: false, canTakeOver: false };
  }

  override async prepare(worker: WorkerNumber): Promise<number> {
    const { tcp, check } = this.#program.plan;
    const ports: Watched["ports"] = { PORT: await super.prepare(worker) };
    const watched = { worker, ports, ended: new AbortController() };
    this.#watched = watched;
    for (const variable of Object.keys(tcp?.each ?? {})) {
      ports[variable] ??= await this.#host.reserve();
    }
    this.#routeEach(watched, true);
    void this.#watchRole(watched);
    if (check !== undefined) void this.#watchCheck(watched);
    return ports.PORT;
  }

  override ended(worker: WorkerNumber): void {
    const watched = this.#watched;
    super.ended(worker);
    if (watched?.worker !== worker) return;
    this.#watched = undefined;
    watched.ended.abort();
    this.#routeEach(watched, false);
    for (const port of Object.values(watched.ports)) this.#host.release(port);
  }

  /** Adds or removes the routes by which other copies reach this one's `tcp.each` ports. */
  #routeEach({ ports }: Watched, isRouted: boolean): void {
    const { name, plan } = this.#program;
    for (const [variable, port] of Object.entries(ports)) {
      if (plan.tcp?.each?.[variable] === undefined) continue;
      const program = copyRoute(name, this.#copy.number, variable);
      this.#host.proxy?.relays.setReady({ program, port, copy: this.#copy.id }, isRouted);
    }
  }

  /** Polls the worker's role until it ends, and kills it if it stops answering. */
  async #watchRole(watched: Watched): Promise<void> {
    const { worker, ports, ended: { signal } } = watched;
    const clock = this.#clock;
    const { askCopy } = await import("./copy_probe.ts");
    const url = expandPorts(this.#program.plan.tcp?.primary ?? "", ports);
    // Silence counts only after the first answer, since until then the worker may be starting.
    let silentMs = -Infinity;
    let refreshAt = 0;
    let wasRouted = false;
    while (!signal.aborted) {
      const askedAt = clock.now();
      const answer = await askCopy(clock, url, signal);
      if (signal.aborted) return;
      const isRefreshDue = clock.now() >= refreshAt;
      if (isRefreshDue) refreshAt = clock.now() + COPY_FIGURES_MS;
      if (isRefreshDue || withoutLag(answer) !== withoutLag(watched.answer)) {
        watched.answer = answer;
      }
      // A copy gets no clients until the cluster's state records that there has been a primary.
      const isRouted = answer?.isPrimary === true && this.#copy.isRecorded();
      if (isRefreshDue || isRouted !== wasRouted) this.setRouted(worker, isRouted, this.#copy.id);
      wasRouted = isRouted;
      // The time counted is capped, so that a stall of this node counts as only one missed answer.
      const waitedMs = Math.min(clock.now() - askedAt, CHECK_TIMEOUT_MS) + COPY_POLL_MS;
      silentMs = answer === undefined ? silentMs + waitedMs : 0;
      if (silentMs >= COPY_SILENT_MS) this.#kill(worker);
      await sleep(clock, COPY_POLL_MS, signal);
    }
  }

  /** Kills an unresponsive worker. One that is already stopping is left to its stop timeout. */
  #kill(number: WorkerNumber): void {
    const worker = this.#program.workerOf(number);
    if (worker === undefined || worker.isKilled) return;
    const seconds = COPY_SILENT_MS / 1_000;
    this.#program.warn(number, `has not answered "tcp.primary" for ${seconds} s: killing it`);
    worker.kill("KILL");
  }

  async #watchCheck(watched: Watched): Promise<void> {
    const { signal } = watched.ended;
    watched.checkFailure = "its check has not run yet";
    while (!signal.aborted) {
      const check = this.#program.workerOf(watched.worker)?.check;
      if (check !== undefined) watched.checkFailure = await check.run();
      await sleep(this.#clock, check === undefined ? COPY_POLL_MS : CHECK_INTERVAL_MS, signal);
    }
  }
}

/**
 * A key for comparing answers without their lag. The lag changes constantly, and every change of
 * the status is sent to the master, so the lag alone is refreshed only every `COPY_FIGURES_MS`.
 */
function withoutLag(answer: Watched["answer"]): string {
  return JSON.stringify({ ...answer, lagBytes: undefined });
}
