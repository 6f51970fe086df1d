import type { NodeId } from "../../base/core/mod.ts";
import { type MemberRecord, ViewDigest } from "../membership/swim/mod.ts";
import { processAddress, processId } from "./member_process.ts";

/** The initial member list of a large rehearsal, shared by all members. */
export class SharedView {
  /** All members, alive. */
  readonly records: readonly MemberRecord[];
  readonly #places = new Map<NodeId, number>();
  readonly #byName = new Map<string, MemberRecord>();
  readonly #byAddress = new Map<string, MemberRecord>();
  readonly #digest = new ViewDigest();

  /** Creates members 1 to `nodes`, each of generation 0. */
  constructor(nodes: number) {
    this.records = Array.from({ length: nodes }, (_, place): MemberRecord => ({
      id: processId(place + 1, 0),
      name: `n${place + 1}`,
      address: processAddress(place + 1),
      incarnation: 1,
      state: "alive",
      tags: {},
      services: [],
    }));
    for (const [place, record] of this.records.entries()) {
      this.#places.set(record.id, place);
      this.#byName.set(record.name, record);
      this.#byAddress.set(record.address, record);
      this.#digest.toggle(record);
    }
  }

  /** The digest without one member, which adds its own record. */
  digestWithout(id: NodeId): ViewDigest {
    const digest = new ViewDigest(this.#digest);
    const record = this.get(id);
    if (record !== undefined) digest.toggle(record);
    return digest;
  }

  /** A member's record; `undefined` if it joined later. */
  get(id: NodeId): MemberRecord | undefined {
    return this.records[this.placeOf(id) ?? -1];
  }

  /** A member's index in `records`. */
  placeOf(id: NodeId): number | undefined {
    return this.#places.get(id);
  }

  /** Looks up a member by name. */
  named(name: string): MemberRecord | undefined {
    return this.#byName.get(name);
  }

  /** Looks up a member by address. */
  listeningAt(address: string): MemberRecord | undefined {
    return this.#byAddress.get(address);
  }
}
