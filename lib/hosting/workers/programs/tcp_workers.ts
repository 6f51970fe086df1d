import { type Clock, sleep } from "../../../base/core/mod.ts";
import { exposureText } from "../../../base/wire/mod.ts";
import { HANDOVER_CONNECTIONS_MS } from "../limits.ts";
import type { WorkerNumber } from "../supervision/mod.ts";
import type { WebHost } from "./web_host.ts";
import type { WebProgram } from "./web_workers.ts";

type TcpProgram = Pick<WebProgram, "name" | "input" | "warn" | "checkListening">;

/** The ports of one version of a program with `tcp`. It tells the proxy which are ready. */
export class TcpWorkers {
  /** The address at which it was found to be open to other machines, if it was. */
  exposedAt: string | undefined;
  readonly #host: WebHost;
  readonly #program: TcpProgram;
  readonly #ports = new Map<WorkerNumber, number>();

  constructor(host: WebHost, program: TcpProgram) {
    this.#host = host;
    this.#program = program;
  }

  /** Reserves a port for a new worker until `ended`. */
  async prepare(worker: WorkerNumber): Promise<number> {
    const port = await this.#host.reserve();
    this.#ports.set(worker, port);
    return port;
  }

  /** Reports whether a worker accepts a connection. */
  async check(worker: WorkerNumber): Promise<void> {
    const { check } = await this.#host.ports();
    const port = this.#ports.get(worker);
    const { checkListening } = this.#program;
    const unreachable = checkListening && await checkListening(worker);
    const failure = port === undefined
      ? "its port is not open yet"
      : unreachable ?? await check(port, { port });
    this.#program.input({ type: "checked", worker, failure });
  }

  /** `copy` is the id of a copy that is the primary. */
  setRouted(worker: WorkerNumber, isRouted: boolean, copy?: string): void {
    const port = this.#ports.get(worker);
    if (port === undefined) return;
    this.#host.proxy?.relays.setReady(
      { program: this.#program.name, port, ...copy && { copy } },
      isRouted,
    );
    if (isRouted && this.exposedAt === undefined) void this.#checkExposure(worker, port);
  }

  /**
   * Makes new connections wait, and gives the open ones a moment to finish. Servers such as Redis
   * close them at the stop signal, which would fail the web requests that have just connected.
   */
  async quiesce(clock: Clock): Promise<void> {
    if (this.#ports.size === 0) return;
    for (const worker of this.#ports.keys()) this.setRouted(worker, false);
    await sleep(clock, HANDOVER_CONNECTIONS_MS);
  }

  ended(worker: WorkerNumber): void {
    this.setRouted(worker, false);
    const port = this.#ports.get(worker);
    if (port !== undefined) this.#host.release(port);
    this.#ports.delete(worker);
  }

  async #checkExposure(worker: WorkerNumber, port: number): Promise<void> {
    const { isExposed } = await this.#host.ports();
    if (!await isExposed(port) || this.exposedAt !== undefined) return;
    this.#program.warn(worker, exposureText(this.exposedAt = `*:${port}`));
  }
}
