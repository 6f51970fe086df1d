import type { WorkerNumber } from "../supervision/mod.ts";

/** Which services each worker of a program serves. The program offers those that any one does. */
export class WorkerServices {
  /** The services of any ready worker. They outlast the last one, until another is ready. */
  offered: ReadonlySet<string>;
  readonly #starting = new Map<WorkerNumber, Set<string>>();
  readonly #ready = new Map<WorkerNumber, Set<string>>();

  /** `planned` are the services that the program is configured with. */
  constructor(planned: readonly string[]) {
    this.offered = new Set(planned);
  }

  /** The services that every ready worker serves. */
  get common(): string[] {
    const all = [...this.#ready.values()];
    return [...this.offered].filter((service) => all.every((each) => each.has(service)));
  }

  /** The services of a worker. */
  of(worker: WorkerNumber): ReadonlySet<string> {
    return this.#ready.get(worker) ?? this.#starting.get(worker) ?? new Set();
  }

  /** Each ready worker with its services, or with `undefined` if it serves all that are offered. */
  *restrictions(): Generator<[WorkerNumber, ReadonlySet<string> | undefined]> {
    for (const [worker, services] of this.#ready) {
      yield [worker, services.size === this.offered.size ? undefined : services];
    }
  }

  /** A worker is ready to serve these, besides what it has advertised. */
  ready(worker: WorkerNumber, services: readonly string[]): void {
    this.#ready.set(worker, new Set([...services, ...this.of(worker)]));
    this.#starting.delete(worker);
    this.#unite();
  }

  /** Adds services to a worker, or removes them. */
  change(worker: WorkerNumber, services: readonly string[], isAdded: boolean): void {
    const changed = new Set(this.of(worker));
    for (const service of services) changed[isAdded ? "add" : "delete"](service);
    (this.#ready.has(worker) ? this.#ready : this.#starting).set(worker, changed);
    this.#unite();
  }

  /** A worker gets no more calls. */
  remove(worker: WorkerNumber): void {
    this.#starting.delete(worker);
    if (this.#ready.delete(worker)) this.#unite();
  }

  #unite(): void {
    if (this.#ready.size > 0) this.offered = this.#ready.values().reduce((a, b) => a.union(b));
  }
}
