import type { Authority } from "../../base/core/mod.ts";
import type { Cryptography } from "./cryptography.ts";
import type { AuthorityRecord } from "./rules/mod.ts";

/** Hex digits of a seal key's digest that identify it: enough to tell a few apart. */
const SEAL_DIGITS = 16;

/**
 * The replicated record of a seal key: its id, and a ciphertext bound to `pin` that only the right
 * key decrypts.
 */
export type SealRecord = Pick<AuthorityRecord, "pin" | "seal" | "sealedKey">;

/**
 * The seal keys, which decrypt the CA private keys and the secrets that every replica stores. Only
 * voters have them, and share them with each other. If all copies of a CA's are lost, the cluster
 * needs a new CA.
 */
export class AuthorityKeys {
  readonly #cryptography: Cryptography;
  /** Seal keys in hex, by id. */
  readonly #sealKeys = new Map<string, string>();

  /** `kept` is `all` from the previous run. */
  constructor(cryptography: Cryptography, kept: readonly string[] = []) {
    this.#cryptography = cryptography;
    for (const sealKey of kept) this.#sealKeys.set(this.#nameOf(sealKey), sealKey);
  }

  /** All seal keys, in hex. Only for this node's data directory and for other voters. */
  get all(): readonly string[] {
    return [...this.#sealKeys.values()];
  }

  /** Encrypts a new CA's private key with a new seal key, which it keeps. */
  seal({ certificate, privateKey }: Authority): AuthorityRecord {
    const [facts] = this.#cryptography.factsOf([certificate]);
    const { pin, seal, sealedKey } = this.create(privateKey, facts?.key as string);
    return { pin, certificate, seal, sealedKey };
  }

  /** Creates and keeps a seal key, whose record holds `text`. */
  create(text: string, pin: string): SealRecord {
    const sealKey = this.#cryptography.randomHex(32);
    const seal = this.#nameOf(sealKey);
    this.#sealKeys.set(seal, sealKey);
    return { pin, seal, sealedKey: this.#cryptography.seal(sealKey, text, pin) };
  }

  /** Whether this node has that seal key. */
  has({ seal }: SealRecord): boolean {
    return this.#sealKeys.has(seal);
  }

  /** Drops a seal key by its id, and returns whether this node had it. */
  forget(seal: string): boolean {
    return this.#sealKeys.delete(seal);
  }

  /** Decrypts a CA for signing; `undefined` without its seal key. */
  open({ pin, certificate, sealedKey, seal }: AuthorityRecord): Authority | undefined {
    const sealKey = this.#sealKeys.get(seal);
    if (sealKey === undefined) return undefined;
    const privateKey = this.#cryptography.open(sealKey, sealedKey, pin);
    return privateKey === undefined ? undefined : { certificate, privateKey };
  }

  /** A seal key, if this node has it. */
  keyOf({ seal }: SealRecord): string | undefined {
    return this.#sealKeys.get(seal);
  }

  /** Keeps a seal key if it decrypts that record, and returns whether it does. */
  take(sealKey: string, { pin, sealedKey, seal }: SealRecord): boolean {
    const isSound = /^[0-9a-f]{64}$/.test(sealKey) && this.#nameOf(sealKey) === seal &&
      this.#cryptography.open(sealKey, sealedKey, pin) !== undefined;
    if (isSound) this.#sealKeys.set(seal, sealKey);
    return isSound;
  }

  #nameOf(sealKey: string): string {
    return this.#cryptography.digest(sealKey).slice(0, SEAL_DIGITS);
  }
}
