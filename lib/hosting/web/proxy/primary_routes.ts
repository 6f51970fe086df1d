/**
 * Routes TCP clients to the primary of a replicated program, such as PostgreSQL. Each copy
 * (replica) of the program reports through its node whether it is the primary.
 */
import type { RelayEnd } from "./splice.ts";

/** A copy that says that it is the primary. */
export interface Claim {
  /** The copy's id. */
  readonly copy: string;
  /** Whether the copy's node has not repeated the claim recently. */
  readonly isStale: boolean;
  /** Connects to the copy. */
  open(): Promise<RelayEnd>;
}

/** The connections of this member's clients to one primary. */
interface Route {
  readonly program: string;
  readonly copy: string;
  /** The primary's side of each relayed connection. */
  readonly ends: Set<RelayEnd>;
}

/** Connects clients to the primary, and tracks the connections to close them after a failover. */
export class PrimaryRoutes {
  readonly #claimsOf: (program: string) => readonly Claim[];
  readonly #routes = new Map<string, Route>();

  constructor(claimsOf: (program: string) => readonly Claim[]) {
    this.#claimsOf = claimsOf;
  }

  /** Connects to the primary, if there is exactly one. */
  async connect(program: string): Promise<RelayEnd | undefined> {
    const primary = this.#primaryOf(program);
    const end = await primary?.open().catch(() => undefined);
    if (primary === undefined || end === undefined) return undefined;
    const key = `${program} ${primary.copy}`;
    const route = this.#routes.get(key) ?? { program, copy: primary.copy, ends: new Set() };
    this.#routes.set(key, route);
    route.ends.add(end);
    return end;
  }

  /** Forgets a connection that has ended. */
  release(end: RelayEnd): void {
    for (const [key, { ends }] of this.#routes) {
      const wasOnRoute = ends.delete(end);
      if (wasOnRoute && ends.size === 0) this.#routes.delete(key);
    }
  }

  /** Closes the connections to former primaries. While there is no primary, all stay open. */
  review(): void {
    for (const [key, { program, copy, ends }] of this.#routes) {
      const primary = this.#primaryOf(program);
      if (primary === undefined || primary.copy === copy) continue;
      this.#routes.delete(key);
      for (const end of ends) end.close();
    }
  }

  /**
   * The only claim, or `undefined` if there are none or several. Fresh claims override stale ones,
   * because a hung node cannot withdraw its claim. Without a fresh claim a stale one still counts,
   * because the program on a hung node may well be running.
   */
  #primaryOf(program: string): Claim | undefined {
    const all = this.#claimsOf(program);
    const fresh = all.filter(({ isStale }) => !isStale);
    const claims = fresh.length > 0 ? fresh : all;
    return claims.length === 1 ? claims[0] : undefined;
  }
}
