import { ClusterError, formatAddress } from "../../base/core/mod.ts";
import type { Command, Reply } from "./messages.ts";
import type {
  Relay,
  RelayFailures,
  RelayHold,
  Relays,
  RouteRedirect,
  TcpWorker,
} from "./relay_types.ts";
import type { ProxyContext } from "./types.ts";

/** What the relays need from the owner of the proxy process. */
export interface RelayHost extends Pick<ProxyContext, "warn"> {
  /** Starts the process unless it runs, or throws why not. */
  start(): void;
  /** Sends a command, if the process runs. */
  ask(command: Command): Promise<Reply>;
  /** Ends the process if nothing needs it. */
  released(): void;
}

/** The node's side of private ports. It keeps their state, and sends all of it on each change. */
export class RelayHandle implements Relays {
  redirects: readonly RouteRedirect[] = [];
  readonly #host: RelayHost;
  readonly #holds = new Set<readonly Relay[]>();
  /** By program and port. */
  readonly #workers = new Map<string, TcpWorker>();
  readonly #expected = new Set<{ readonly program: string }>();
  #failures = new Map<string, string>();

  constructor(host: RelayHost) {
    this.#host = host;
  }

  get isNeeded(): boolean {
    return this.#holds.size > 0;
  }

  /** Whether a new proxy process has to be told anything. */
  get hasState(): boolean {
    return this.#holds.size + this.#workers.size + this.#expected.size > 0;
  }

  async hold(given: readonly Relay[]): Promise<RelayHold> {
    const relays = [...given];
    const release = () => {
      if (!this.#holds.delete(relays)) return;
      void this.send();
      this.#host.released();
    };
    this.#host.start();
    this.#holds.add(relays);
    const { error } = await this.send();
    if (error !== undefined) {
      release();
      throw ClusterError.from(error);
    }
    const problem = () =>
      relays.flatMap((each) => this.#failures.get(formatAddress(each)) ?? [])[0];
    return {
      get problem(): string | undefined {
        return problem();
      },
      bound(this: RelayHold): RelayHold {
        const reason = problem();
        if (reason === undefined) return this;
        release();
        throw new ClusterError("ADDRESS_TAKEN", reason);
      },
      [Symbol.dispose]: release,
    };
  }

  setReady(worker: TcpWorker, isReady: boolean): void {
    const key = `${worker.program} ${worker.port}`;
    if (isReady) this.#workers.set(key, worker);
    else if (!this.#workers.delete(key)) return;
    void this.send();
  }

  async drained(ports: readonly number[]): Promise<void> {
    await this.#host.ask({ type: "relays-drained", ports });
  }

  expect(program: string): Disposable {
    const entry = { program };
    this.#expected.add(entry);
    void this.send();
    return {
      [Symbol.dispose]: () => {
        this.#expected.delete(entry);
        void this.send();
      },
    };
  }

  /** Sends the state. The report that has the reply also has the failures. */
  send(): Promise<Reply> {
    const relays = [...this.#holds].flat().map((relay) => {
      const redirect = this.redirects.find(({ prefix }) => relay.program.startsWith(prefix));
      return redirect === undefined ? relay : { ...relay, program: redirect.target };
    });
    const workers = [...this.#workers.values()];
    const expected = [...this.#expected].map(({ program }) => program);
    return this.#host.ask({ type: "relays", relays, workers, expected });
  }

  /** Takes the failures from a report, and warns of new ones. */
  record(failures: RelayFailures): void {
    for (const [address, message] of failures) {
      if (!this.#failures.has(address)) this.#host.warn(message, "ADDRESS_TAKEN");
    }
    this.#failures = new Map(failures);
  }
}
