import { ClusterError, isLoopback } from "../../../base/core/mod.ts";
import { publishedRoute } from "../../routes/mod.ts";
import { suggestion } from "../../../base/core/shapes/mod.ts";
import { portsPlanOf } from "../../workers/configuration/mod.ts";
import type { Relay, RelayHold } from "../../workers/mod.ts";
import {
  copyPortsOf,
  DEFAULT_TCP_HOST,
  type PrivatePort,
  privatePortsOf,
  publicPortsOf,
  publishedPortsOf,
} from "../config/mod.ts";
import type { TunnelEntrance } from "../protocol/mod.ts";
import type { ReleaseContents } from "../records.ts";
import type { AgentDependencies } from "./dependencies.ts";

/** What a member keeps on disk, as far as private ports need it. */
export interface SavedPorts {
  readonly running: { readonly release: ReleaseContents } | null;
  usedPorts?: readonly PrivatePort[];
  /** Set on a member that may not vote, which forwards no outside clients. */
  readonly isUntrusted?: boolean | undefined;
}

/**
 * The private ports that one application has or uses on this member. A *relay* is the proxy's
 * listener on such a port, and stays open while something *holds* it. Code that starts a process
 * must first hold the relays and check that they are bound: if another process had the port, the
 * application would send it its passwords.
 */
export class AppRelays {
  readonly #state: SavedPorts;
  readonly #dependencies: AgentDependencies;
  /** The relays of the release that runs. */
  #running: RelayHold | undefined;

  constructor(state: SavedPorts, dependencies: AgentDependencies) {
    this.#state = state;
    this.#dependencies = dependencies;
    // `nameRelays` picks free ports for host names (`names`). At boot, it must not pick these.
    const release = state.running?.release;
    if (release === undefined) return;
    dependencies.nameRelays.reserve([
      ...this.#withPublished(release),
      ...publicPortsOf(release.application),
    ]);
  }

  /** Names a port of the running release that is not bound. */
  get problem(): string | undefined {
    return this.#running?.problem;
  }

  /**
   * Records the ports of the programs in `uses`, as the master has sent them. The next switch of
   * release saves them to disk.
   */
  record(ports: readonly PrivatePort[] = []): void {
    const { running, usedPorts = [] } = this.#state;
    // The running release keeps the ports that it uses, even if the master no longer lists them.
    const kept = usedPorts.filter(({ program }) =>
      running?.release.application.uses?.includes(program) &&
      !ports.some((each) => each.program === program)
    );
    if (ports.length + kept.length === 0) delete this.#state.usedPorts;
    else this.#state.usedPorts = [...ports, ...kept];
  }

  /** Holds a release's ports, or throws `ADDRESS_TAKEN`. A `program` does not need its own. */
  async hold(release: ReleaseContents, program?: string): Promise<Disposable | undefined> {
    const own = program && `${release.application.name}/${program}`;
    const hold = await this.#open(release, this.of(release).filter((each) => each.program !== own));
    return hold?.bound();
  }

  /**
   * Throws `ADDRESS_TAKEN` unless a release's ports can be bound. Without a `program`, as in a
   * deploy, the published ports must be free too.
   */
  async check(release: ReleaseContents, program?: string): Promise<void> {
    using _ = program === undefined
      ? (await this.#open(release, this.#withPublished(release)))?.bound()
      : await this.hold(release, program);
  }

  /** Holds both releases' ports during a switch, and then those of the one that runs. */
  async during(next: ReleaseContents | undefined, change: () => Promise<void>): Promise<void> {
    let hold = next && await this.#open(next, this.#withPublished(next));
    try {
      await change();
      [this.#running, hold] = [hold, this.#running];
    } finally {
      hold?.[Symbol.dispose]();
    }
  }

  /**
   * For a tunnel, holds a relay to one of the running release's own programs, given as `APP/NAME`.
   *
   * @param inside a port in its image. The default is its `tcp` port, or else its first.
   */
  async enter(program: string, inside?: number): Promise<TunnelEntrance> {
    const release = this.#state.running?.release;
    const all = release === undefined ? [] : privatePortsOf(release.application);
    const found = all.find((each) => each.program === program);
    const entry = release?.application.programs[program.slice(program.indexOf("/") + 1)];
    const numbers = portsPlanOf(entry ?? {})?.numbers ?? [];
    const port = inside ?? found?.port ?? numbers[0];
    if (release === undefined || port === undefined) {
      const hint = suggestion(program, all.map((each) => each.program));
      const reason = `${program} is not a program with "tcp" or "ports"${hint}`;
      throw new ClusterError("BAD_REQUEST", reason);
    }
    if (found !== undefined && inside === undefined) {
      const relay = { ...found, host: this.#dependencies.tcpHost };
      const hold = (await this.#open(release, [relay]))?.bound();
      return { relay, port, release: release.number, hold };
    }
    if (numbers.includes(port)) return await this.#enterImage(release, program, port);
    const reason = `${program} has no port ${port} in "ports": it has ${
      numbers.join(", ") || "none"
    }`;
    throw new ClusterError("BAD_REQUEST", reason);
  }

  /**
   * A port inside an image has no fixed relay, so a tunnel gets a temporary one, through a made-up
   * entry of `names`.
   */
  async #enterImage(
    release: ReleaseContents,
    program: string,
    port: number,
  ): Promise<TunnelEntrance> {
    const { nameRelays } = this.#dependencies;
    const application = { ...release.application, names: { tunnel: { program, ports: [port] } } };
    const hold = (await nameRelays.hold(application, [])).bound();
    const [named] = nameRelays.hostsOf(application, undefined, new Set());
    const relay = { host: DEFAULT_TCP_HOST, port: named!.ports[0]!.relay };
    return { relay, port, release: release.number, hold };
  }

  /** The ports that a release has or uses. */
  of({ application }: ReleaseContents): Relay[] {
    const used = this.#state.usedPorts?.filter(({ program }) =>
      application.uses?.includes(program)
    );
    return [...privatePortsOf(application), ...copyPortsOf(application), ...used ?? []]
      .map((port) => ({ ...port, host: this.#dependencies.tcpHost }));
  }

  /** The ports from `of`, plus the published ones, which may also accept outside clients. */
  #withPublished(release: ReleaseContents): Relay[] {
    const host = this.#dependencies.tcpHost;
    const relays = this.of(release);
    for (const { program, port, bind, route } of publishedPortsOf(release.application)) {
      relays.push({ host, port, program: route });
      if (isLoopback(bind) || this.#state.isUntrusted) continue;
      relays.push({ host, port, program: publishedRoute(program, port), bind });
    }
    return relays;
  }

  /** Holds these relays, and those of the release's `names`. */
  async #open(
    { application }: ReleaseContents,
    relays: readonly Relay[],
  ): Promise<RelayHold | undefined> {
    const hasNamedPorts = Object.values(application.names ?? {}).some(({ ports }) => ports?.length);
    if (relays.length === 0 && !hasNamedPorts) return undefined;
    return await this.#dependencies.nameRelays.hold(application, relays);
  }
}
