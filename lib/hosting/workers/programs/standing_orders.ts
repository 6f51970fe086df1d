/**
 * Makes `muster stop` last until `muster start`. A member keeps the last *order* (stop or start)
 * for each of its programs in its data directory. Members exchange the *shared* orders, which were
 * meant for all of them, so one that was down or cut off follows too. The later order wins. None of
 * this needs a master or a quorum.
 */
import {
  diskMessageOf,
  type FileSystem,
  type Json,
  type Millis,
  type NodeId,
  Semaphore,
  setNewest,
  Signal,
} from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import { ORDER_EXCHANGE_MS, STANDING_ORDERS, STANDING_ORDERS_BYTES } from "../limits.ts";
import type { ProgramPlan, SwitchOptions } from "../program_options.ts";
import { ORDERS_SERVICE, type SharedOrder } from "../system_services.ts";

const FILE = "orders.json";

/** The other members, as far as orders concern them. */
export interface OrderPeers {
  /** Those that are alive. */
  alive(): NodeId[];
  /** Whether a member may vote. Orders that are reported by any other member are ignored. */
  isTrusted(member: NodeId): boolean;
  /** Calls a member. */
  call(member: NodeId, service: string, body: Json, timeoutMs: Millis): Promise<unknown>;
}

/** What holds for one program on this member. */
interface Entry {
  readonly app?: string | undefined;
  readonly isStopped: boolean;
  /** When it got its last order, or else came here, in Unix milliseconds. */
  readonly at: number;
  /** The last order for all members. */
  readonly shared?: SharedOrder | undefined;
}

/** Whether an operator has stopped each of a member's programs. */
export class StandingOrders {
  /** Emitted when an order that this member had missed changes what holds for a program. */
  readonly onMissed: Signal<[program: string, order: "start" | "stop"]> = new Signal();
  readonly #node: HostNode;
  readonly #peers: OrderPeers;
  readonly #writes = new Semaphore(1);
  #entries = new Map<string, Entry>();
  #disk: { readonly files: FileSystem; readonly directory: string } | undefined;
  #catchingUp: Promise<unknown> | undefined;

  /** Keeps nothing on disk before `load`. */
  constructor(node: HostNode, peers: OrderPeers) {
    this.#node = node;
    this.#peers = peers;
  }

  /** Reads the stored orders, if the node has a data directory. */
  async load(): Promise<this> {
    const { ports } = this.#node;
    const directory = ports.store?.directory;
    if (directory === undefined || ports.loadFileSystem === undefined) return this;
    const files = await new Promise<FileSystem>((resolve) => ports.loadFileSystem?.(resolve));
    // An operator may stop a program because it has filled the disk.
    this.#disk = { files: files.withReserve?.(directory) ?? files, directory };
    const path = `${directory}/${FILE}`;
    try {
      if (files.info(path) === undefined) return this;
      const decoder = new TextDecoder();
      let text = "";
      for await (const bytes of files.read(path, STANDING_ORDERS_BYTES)) {
        text += decoder.decode(bytes, { stream: true });
      }
      this.#entries = new Map(JSON.parse(text));
    } catch (error) {
      this.#warn(`Cannot read which programs are stopped from ${path}`, error);
    }
    return this;
  }

  /** Whether a program is stopped; `undefined` if it is new on this member. */
  isStopped(program: string): boolean | undefined {
    return this.#entries.get(program)?.isStopped;
  }

  /** Registers a program. Earlier orders were for a former one of that name, and are ignored. */
  add({ name, app, supervision }: ProgramPlan, isStopped: boolean): void {
    if (this.#entries.has(name) || supervision.isDevelopment) return;
    const at = this.#node.ports.clock.wallTime();
    setNewest(this.#entries, name, { app: app?.name, isStopped, at }, STANDING_ORDERS);
    void this.#save();
  }

  /**
   * Stores an order. If it is for all members, `sharedAt` is when the operator gave it.
   *
   * @returns why the disk did not take it, if so.
   */
  async record(program: string, isStopped: boolean, sharedAt?: number): Promise<string | void> {
    const entry = this.#entries.get(program);
    if (entry === undefined) return;
    const at = Math.max(entry.at, sharedAt ?? this.#node.ports.clock.wallTime());
    // The operators' clocks may differ, and this order is the later one.
    const shared = sharedAt === undefined
      ? entry.shared
      : { program, isStopped, at: Math.max(sharedAt, (entry.shared?.at ?? 0) + 1) };
    this.#entries.set(program, { ...entry, isStopped, at: Math.max(at, shared?.at ?? 0), shared });
    return await this.#save();
  }

  /** Forgets an owner's programs, except those that it has now and those that will return. */
  async keepOnly(
    app: string | undefined,
    programs: readonly string[],
    willReturn: SwitchOptions["willReturn"],
  ): Promise<void> {
    const gone = [...this.#entries].filter(([name, entry]) =>
      entry.app === app && !programs.includes(name) && !willReturn?.(name, entry.isStopped)
    );
    for (const [name] of gone) this.#entries.delete(name);
    if (gone.length > 0) await this.#save();
  }

  /** Asks the other members for missed orders, if any of these programs has been here before. */
  async catchUp(starting: readonly string[]): Promise<void> {
    if (starting.some((name) => this.#entries.has(name))) {
      this.#catchingUp ??= Promise.all(this.#peers.alive().map((each) => this.#exchange(each)))
        .finally(() => this.#catchingUp = undefined);
    }
    // New programs wait too, so that they still start after those in their `after`.
    await this.#catchingUp;
  }

  /** Tells a member that has returned what it may have missed. */
  remind(member: NodeId): void {
    if (this.#shared().length > 0) void this.#exchange(member);
  }

  /** Follows those of a member's orders that are news here, and returns this member's. */
  hear(from: NodeId, orders: readonly SharedOrder[]): SharedOrder[] {
    for (const { program, isStopped, at } of this.#peers.isTrusted(from) ? orders : []) {
      const entry = this.#entries.get(program);
      if (entry === undefined || at <= entry.at) continue;
      void this.record(program, isStopped, at);
      if (isStopped !== entry.isStopped) this.onMissed.emit(program, isStopped ? "stop" : "start");
    }
    return this.#shared();
  }

  #shared(): SharedOrder[] {
    return [...this.#entries.values()].flatMap(({ shared }) => shared ?? []);
  }

  async #exchange(member: NodeId): Promise<void> {
    try {
      const reply = await ORDERS_SERVICE.call(
        this.#shared(),
        (service, body) => this.#peers.call(member, service, body, ORDER_EXCHANGE_MS),
      );
      this.hear(member, ORDERS_SERVICE.parse(reply));
    } catch {
      // It is down or cut off, and the exchange is repeated when it returns.
    }
  }

  async #save(): Promise<string | void> {
    if (this.#disk === undefined || this.#node.phase === "stopped") return;
    const { files, directory } = this.#disk;
    const path = `${directory}/${FILE}`;
    return await this.#writes.run(async () => {
      const bytes = new TextEncoder().encode(JSON.stringify([...this.#entries]));
      await files.remove(`${path}.new`);
      await files.create(`${path}.new`, 0o600, [bytes]);
      await files.rename(`${path}.new`, path);
      await files.syncDirectory(directory);
    }).catch((error) => this.#warn("Cannot store which programs are stopped", error));
  }

  #warn(what: string, error: unknown): string {
    const message = `${what}: ${diskMessageOf(error)}`;
    this.#node.events.emit({ event: "warning", code: "STORE_FAILED", message });
    return message;
  }
}
