import dns from "node:dns";
import type { LookupFunction } from "node:net";

/**
 * The addresses behind the name of an endpoint, such as a Kubernetes headless service. The runtime
 * skips an address that refuses connections, but would return for ever to one that accepts them
 * and is of no use: a learner, a hung member, or one cut off from its leader.
 */
export class HostAddresses {
  /** The result of the last lookup, in the order in which to dial. */
  #addresses: string[] = [];

  /** The address that is dialled first. */
  get first(): string | undefined {
    return this.#addresses[0];
  }

  /** Resolves the name again for a new connection; new addresses come first. */
  readonly lookup: LookupFunction = (host, options, done) => {
    dns.lookup(host, { ...options, all: true }, (error, found) => {
      if (error) return done(error, []);
      const rank = (address: string) => this.#addresses.indexOf(address);
      found.sort((a, b) => rank(a.address) - rank(b.address));
      this.#addresses = found.map(({ address }) => address);
      if (options.all) done(null, found);
      else done(null, this.first ?? "", found[0]?.family);
    });
  };

  /** Moves an address to the end of the dial order. Returns whether there is another. */
  demote(address: string | undefined): boolean {
    if (address === undefined) return false;
    this.#addresses = [...this.#addresses.filter((each) => each !== address), address];
    return this.#addresses.length > 1;
  }
}
