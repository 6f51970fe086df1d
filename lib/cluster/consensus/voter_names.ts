import {
  isAddress,
  isId,
  isJsonObject,
  isNonEmptyString,
  NAME_CHARACTERS,
  type NodeId,
} from "../../base/core/mod.ts";

/** A voter's name and address. */
export interface VoterName {
  /** Its id. */
  readonly id: NodeId;
  /** Its name. */
  readonly name: string;
  /** Its last known address, as `host:port`. */
  readonly address: string;
}

/** The most voters remembered: more than any configuration has. */
const VOTERS_KNOWN = 16;

/**
 * Remembers the voters' names and addresses. The log has only ids, and after a restart membership
 * does not know a voter that is down.
 */
export class VoterNames {
  readonly #known = new Map<NodeId, VoterName>();

  /** Starts with the names stored by an earlier run, if any. */
  constructor(kept: readonly VoterName[] = []) {
    for (const voter of kept) this.#known.set(voter.id, voter);
  }

  /** All remembered voters. */
  get all(): VoterName[] {
    return [...this.#known.values()];
  }

  /** Refreshes the names of `voters` from membership, drops all others, and returns the result. */
  merge(
    voters: readonly NodeId[],
    member: (id: NodeId) => Omit<VoterName, "id"> | undefined,
  ): VoterName[] {
    // An empty log has no configuration.
    if (voters.length === 0) return this.all;
    const known = voters.slice(0, VOTERS_KNOWN)
      .flatMap((id) =>
        member(id) === undefined ? this.#known.get(id) ?? [] : this.of(id, member(id))
      );
    this.#known.clear();
    for (const voter of known) this.#known.set(voter.id, voter);
    return this.all;
  }

  /** A voter's name and address: the current ones, else the remembered ones, else its id. */
  of(id: NodeId, known: Omit<VoterName, "id"> | undefined): VoterName {
    if (known === undefined) return this.#known.get(id) ?? { id, name: id, address: id };
    return { id, name: known.name, address: known.address };
  }
}

/** Parses stored voter names, skipping malformed ones. */
export function readVoterNames(value: unknown): VoterName[] {
  return Array.isArray(value) ? value.slice(0, VOTERS_KNOWN).filter(isVoterName) : [];
}

/** Formats a voter as `NAME (ADDRESS)`, or only the name if they are equal. */
export function nameAndAddress({ name, address }: VoterName): string {
  return name === address ? name : `${name} (${address})`;
}

function isVoterName(value: unknown): value is VoterName {
  if (!isJsonObject(value)) return false;
  const { id, name, address } = value;
  return isId(id) && isNonEmptyString(name, NAME_CHARACTERS) && isAddress(address);
}
