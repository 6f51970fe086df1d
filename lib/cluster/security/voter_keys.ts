import { ClusterError, type JsonObject, type NodeId } from "../../base/core/mod.ts";
import type { AgreedTable } from "../state/mod.ts";
import type { AdmissionCalls } from "./admission_calls.ts";
import type { SealRecord } from "./authority_keys.ts";
import { offerKey } from "./key_sharing.ts";
import type { SecuredIdentity } from "./secured_identity.ts";
import type { SecurityCommand } from "./security_commands.ts";
import type { SecurityTable } from "./security_table.ts";

/** The members among which a key is shared. */
export interface KeyHolders {
  /** The members that have not left, live or not. */
  present(): readonly NodeId[];
  /** The other live members that may vote. */
  otherVoters(): readonly NodeId[];
  /** The current voters, live or not; none with the etcd backend. */
  voters(): readonly NodeId[];
}

/** Another part's data that is encrypted with {@linkcode VoterKeys}. */
export interface SealedData {
  /** The keys that every voter, also a later one, must fetch. */
  keysInUse(): readonly SealRecord[];
  /** What the reply to `ca --rotate --stolen` says about the data that the keys protected. */
  exposed(): JsonObject;
}

/** Encrypts another part's replicated data with keys that are stored and shared like the CA's. */
export class VoterKeys {
  readonly #identity: SecuredIdentity;
  readonly #table: AgreedTable<SecurityTable, SecurityCommand>;
  readonly #calls: AdmissionCalls;
  readonly #members: KeyHolders;

  /** Made by the security part. */
  constructor(
    identity: SecuredIdentity,
    table: AgreedTable<SecurityTable, SecurityCommand>,
    calls: AdmissionCalls,
    members: KeyHolders,
  ) {
    this.#identity = identity;
    this.#table = table;
    this.#calls = calls;
    this.#members = members;
  }

  /** The signing CA's pin, and whether it began without trusting its predecessor. */
  get authority(): { readonly pin: string; readonly isBreak: boolean } | undefined {
    const { signing } = this.#table.copy;
    return signing && { pin: signing.pin, isBreak: signing.bridge === undefined };
  }

  /** Whether a compromised CA is still trusted, so that any member may be an impostor. */
  get isCompromised(): boolean {
    return this.#table.copy.rotation?.admin !== undefined;
  }

  /** The other live members that may hold keys, as far as the local copy tells. */
  get others(): readonly NodeId[] {
    return this.#members.otherVoters();
  }

  /** Whether the committed record, which a certificate cannot forge, lets a member vote. */
  mayVote(node: NodeId): boolean {
    return this.#table.copy.issued.get(node)?.kind === "voter";
  }

  /** On the master: waits until the getters reflect everything committed. */
  async refresh(): Promise<void> {
    await this.#table.read();
  }

  /** Creates a key, which must not be used before `store` has succeeded. */
  create(purpose: string): SealRecord {
    return this.#identity.keys.create("", purpose);
  }

  /**
   * Stores a key of this node here and on the other members that may vote.
   *
   * @throws {ClusterError} `NO_QUORUM` unless a majority of them, and of the voters, has it.
   */
  async store(record: SealRecord): Promise<void> {
    this.#identity.changed();
    const taken = await offerKey(this.#calls, this.others, this.#keyOf(record), record);
    const holders = new Set([this.#identity.id, ...taken]);
    const eligible = this.#members.present().filter((node) => this.mayVote(node));
    for (const group of [eligible, this.#members.voters()]) {
      const count = group.filter((node) => holders.has(node)).length;
      if (group.length === 0 || 2 * count > group.length) continue;
      throw new ClusterError(
        "NO_QUORUM",
        `Only ${count} of the ${group.length} members that may vote have stored the new ` +
          "encryption key: start the others, or remove them",
      );
    }
  }

  /** Whether this node has a key. */
  has(record: SealRecord): boolean {
    return this.#identity.keys.has(record);
  }

  /** Deletes keys from this node, by their ids. */
  forget(seals: readonly string[]): void {
    if (seals.filter((seal) => this.#identity.keys.forget(seal)).length > 0) {
      this.#identity.changed();
    }
  }

  /** Encrypts with AES-256-GCM, bound to `context`. Throws `UNAVAILABLE` without the key. */
  encrypt(record: SealRecord, text: string, context: string): string {
    return this.#identity.cryptography.seal(this.#keyOf(record), text, context);
  }

  /** Decrypts; `undefined` if the data was modified. Throws `UNAVAILABLE` without the key. */
  decrypt(record: SealRecord, sealed: string, context: string): string | undefined {
    return this.#identity.cryptography.open(this.#keyOf(record), sealed, context);
  }

  #keyOf(record: SealRecord): string {
    const key = this.#identity.keys.keyOf(record);
    if (key !== undefined) return key;
    throw new ClusterError("UNAVAILABLE", "This member does not have the encryption key yet");
  }
}
