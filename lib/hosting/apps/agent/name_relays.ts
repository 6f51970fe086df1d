/**
 * The field `names` lets a program in a container image reach another by a host name, like
 * `db:5432`. Each such *route*, a port of a program, needs a *relay*: a port of 127.0.0.1 that the
 * proxy forwards, and keeps open while something *holds* it.
 *
 * This file has a member's relays for `names`. Only its own sandboxes connect to them, so it picks
 * their ports itself, and the cluster stores none. All applications share one relay for each route.
 */
import {
  ClusterError,
  type NamedHost,
  type Random,
  randomBelow,
  Semaphore,
} from "../../../base/core/mod.ts";
import { portRoute } from "../../routes/mod.ts";
import type { RouteRedirect } from "../../web/mod.ts";
import type { Relay, RelayHold } from "../../workers/mod.ts";
import { type Application, DEFAULT_TCP_HOST, namedPrograms } from "../config/mod.ts";
import {
  FIRST_NAME_PORT,
  FIRST_NAME_RELAY_PORT,
  NAME_PORT_ATTEMPTS,
  NAME_PORT_RANGE,
} from "../limits.ts";

/** The port of one route. It is remembered without holds, so that the route usually keeps it. */
interface Assigned {
  readonly route: string;
  readonly port: number;
  /** While this is positive, a sandbox may forward to the port, so it never changes. */
  holds: number;
}

/** Holds relays in the proxy, and replaces its redirects. */
export type OpenRelays = (
  relays: readonly Relay[],
  redirects: readonly RouteRedirect[],
) => Promise<RelayHold>;

/** Assigns ports of 127.0.0.1 to routes, and holds their relays. */
export class NameRelays {
  readonly #open: OpenRelays;
  readonly #byRoute = new Map<string, Assigned>();
  readonly #byPort = new Map<number, Assigned>();
  /** The ports that applications have asked for by number. */
  readonly #reserved = new Set<number>();
  /** Keeps a hold from sharing a new port before the proxy has bound it. */
  readonly #opening = new Semaphore(1);
  /** Goes round the range, so that a released port is reused as late as possible. */
  #cursor: number;
  #redirects: readonly RouteRedirect[] = [];

  constructor(random: Random, open: OpenRelays) {
    this.#open = open;
    // A random start avoids the ports of other nodes here, and of a killed node's last sandboxes.
    this.#cursor = randomBelow(random, NAME_PORT_RANGE);
  }

  /** Keeps these ports from being assigned. */
  reserve(ports: readonly { readonly port: number }[]): void {
    for (const { port } of ports) this.#reserved.add(port);
  }

  /** Replaces the redirects. Every later hold has them, even if this fails for the open relays. */
  redirect(redirects: readonly RouteRedirect[]): Promise<void> {
    this.#redirects = redirects;
    return this.#opening.run(async () => {
      if (!this.#byRoute.values().some(({ holds }) => holds > 0)) return;
      using _ = await this.#open([], this.#redirects);
    });
  }

  /** Holds the relays of an application's names, and the `fixed` ones, whose ports it has set. */
  hold(application: Application, fixed: readonly Relay[]): Promise<RelayHold> {
    const routes = namedPrograms(application).flatMap(({ program, ports }) =>
      ports.map((port) => portRoute(program, application.project, port))
    );
    return this.#opening.run(async () => {
      this.#checkUnassigned(fixed);
      this.reserve(fixed);
      for (let attempt = 1;; attempt++) {
        const hasNewPort = routes.some((route) => !this.#byRoute.get(route)?.holds);
        const hold = await this.#holdOnce(routes, fixed);
        if (!hasNewPort || hold.problem === undefined || attempt === NAME_PORT_ATTEMPTS) {
          return hold;
        }
        // Another process may have taken a port between our test and the proxy's bind.
        hold[Symbol.dispose]();
      }
    });
  }

  /**
   * Describes an application's names for a sandbox. Their relays must be held.
   *
   * @param own the `APP/PROGRAM` whose worker runs in the sandbox, if it is a worker's.
   * @param taken the ports that have another use in the sandbox.
   */
  hostsOf(
    application: Application,
    own: string | undefined,
    taken: ReadonlySet<number | undefined>,
  ): NamedHost[] {
    let next = FIRST_NAME_PORT;
    return namedPrograms(application).map(({ program, names, ports }) => {
      if (program === own) return { names, isOwn: true, ports: [] };
      const forwards = ports.map((port) => {
        const relay = this.#byRoute.get(portRoute(program, application.project, port))?.port;
        if (relay === undefined) throw new Error(`${names[0]}:${port} has no relay`);
        while (taken.has(next)) next++;
        return { port, inside: next++, relay };
      });
      return { names, isOwn: false, ports: forwards };
    });
  }

  /**
   * Refuses a fixed port that a name already uses. The proxy would merge the two relays, and the
   * name would lead to the wrong program.
   */
  #checkUnassigned(fixed: readonly Relay[]): void {
    const clash = fixed.find(({ port }) => this.#byPort.get(port)?.holds);
    if (clash === undefined) return;
    throw new ClusterError(
      "ADDRESS_TAKEN",
      `Cannot listen on port ${clash.port} for ${clash.program}: this member uses it for ` +
        `"names"; choose a port below ${FIRST_NAME_PORT}`,
    );
  }

  async #holdOnce(routes: readonly string[], fixed: readonly Relay[]): Promise<RelayHold> {
    const held: Assigned[] = [];
    const release = () => {
      for (const assigned of held.splice(0)) assigned.holds--;
    };
    try {
      for (const route of routes) {
        const assigned = this.#assign(route);
        assigned.holds++;
        held.push(assigned);
      }
      const named = held.map(({ route, port }) => ({
        host: DEFAULT_TCP_HOST,
        port,
        program: route,
      }));
      return withRelease(await this.#open([...fixed, ...named], this.#redirects), release);
    } catch (error) {
      release();
      throw error;
    }
  }

  #assign(route: string): Assigned {
    const known = this.#byRoute.get(route);
    if (known !== undefined && (known.holds > 0 || this.#isFree(known.port))) return known;
    const assigned = { route, port: this.#nextFreePort(), holds: 0 };
    this.#forget(known);
    this.#forget(this.#byPort.get(assigned.port));
    this.#byRoute.set(route, assigned);
    this.#byPort.set(assigned.port, assigned);
    return assigned;
  }

  #forget(assigned: Assigned | undefined): void {
    if (assigned === undefined) return;
    this.#byRoute.delete(assigned.route);
    this.#byPort.delete(assigned.port);
  }

  #nextFreePort(): number {
    for (let tried = 0; tried < NAME_PORT_RANGE; tried++) {
      this.#cursor = (this.#cursor + 1) % NAME_PORT_RANGE;
      const port = FIRST_NAME_RELAY_PORT + this.#cursor;
      if (this.#isFree(port)) return port;
    }
    const reason =
      `No port of ${DEFAULT_TCP_HOST} from ${FIRST_NAME_RELAY_PORT} up is free for "names"`;
    throw new ClusterError("ADDRESS_TAKEN", reason);
  }

  #isFree(port: number): boolean {
    if (this.#reserved.has(port) || this.#byPort.get(port)?.holds) return false;
    try {
      Deno.listen({ hostname: DEFAULT_TCP_HOST, port }).close();
      return true;
    } catch (error) {
      if (error instanceof Deno.errors.AddrInUse) return false;
      throw error;
    }
  }
}

/** The same hold, which also calls `release` when it ends. */
function withRelease(hold: RelayHold, release: () => void): RelayHold {
  return {
    get problem(): string | undefined {
      return hold.problem;
    },
    bound(this: RelayHold): RelayHold {
      if (hold.problem !== undefined) release();
      hold.bound();
      return this;
    },
    [Symbol.dispose](): void {
      hold[Symbol.dispose]();
      release();
    },
  };
}
