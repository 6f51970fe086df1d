import { ClusterError } from "../../../base/core/mod.ts";
import { suggestion } from "../../../base/core/shapes/mod.ts";
import type { Relay, RelayHold } from "../../workers/mod.ts";
import { copyPortsOf, type PrivatePort, privatePortsOf, publicPortsOf } from "../config/mod.ts";
import type { ReleaseContents } from "../records.ts";
import type { AgentDependencies } from "./dependencies.ts";

/** What a member keeps on disk, as far as private ports need it. */
export interface SavedPorts {
  readonly running: { readonly release: ReleaseContents } | null;
  usedPorts?: readonly PrivatePort[];
}

/**
 * The private ports that one application has or uses on this member. Whatever starts its processes
 * holds them, and checks them first: a stranger on such a port would be sent the passwords.
 */
export class AppRelays {
  readonly #state: SavedPorts;
  readonly #dependencies: AgentDependencies;
  /** Those of the release that runs. */
  #running: RelayHold | undefined;

  constructor(state: SavedPorts, dependencies: AgentDependencies) {
    this.#state = state;
    this.#dependencies = dependencies;
    // At boot, another application's names must not take these ports first.
    const release = state.running?.release;
    if (release === undefined) return;
    dependencies.nameRelays.reserve([...this.of(release), ...publicPortsOf(release.application)]);
  }

  /** Names a port of the running release that is not bound. */
  get problem(): string | undefined {
    return this.#running?.problem;
  }

  /** Takes the master's word on the used ports. The next switch saves them for a boot. */
  record(ports: readonly PrivatePort[] = []): void {
    const { running, usedPorts = [] } = this.#state;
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

  /** Throws as `hold`. */
  async check(release: ReleaseContents, program?: string): Promise<void> {
    using _ = await this.hold(release, program);
  }

  /** Holds both releases' ports during a switch, and then those of the one that runs. */
  async during(next: ReleaseContents | undefined, change: () => Promise<void>): Promise<void> {
    let hold = next && await this.#open(next, this.of(next));
    try {
      await change();
      [this.#running, hold] = [hold, this.#running];
    } finally {
      hold?.[Symbol.dispose]();
    }
  }

  /** The bound relay of one of the running release's own programs, given as `APP/NAME`. */
  async find(program: string): Promise<Relay & { readonly release: number }> {
    const release = this.#state.running?.release;
    const all = release === undefined ? [] : privatePortsOf(release.application);
    const found = all.find((each) => each.program === program);
    if (release === undefined || found === undefined) {
      const hint = suggestion(program, all.map((each) => each.program));
      throw new ClusterError("BAD_REQUEST", `${program} is not a program with "tcp"${hint}`);
    }
    const relay = { ...found, host: this.#dependencies.tcpHost };
    using _ = (await this.#open(release, [relay]))?.bound();
    return { ...relay, release: release.number };
  }

  /** The ports that a release has or uses. */
  of({ application }: ReleaseContents): Relay[] {
    const used = this.#state.usedPorts?.filter(({ program }) =>
      application.uses?.includes(program)
    );
    return [...privatePortsOf(application), ...copyPortsOf(application), ...used ?? []]
      .map((port) => ({ ...port, host: this.#dependencies.tcpHost }));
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
