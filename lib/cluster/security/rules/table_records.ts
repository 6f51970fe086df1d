import {
  isInteger,
  isJsonObject,
  isNonEmptyString,
  type MemberKind,
  type Millis,
  type NodeId,
} from "../../../base/core/mod.ts";
import {
  AUTHORITIES_LED_TO,
  AUTHORITY_CHARACTERS,
  NOTE_CHARACTERS,
  ROLE_NAME_CHARACTERS,
  ROLES_PER_TOKEN,
} from "./limits.ts";
import { kindOf } from "./token.ts";

/** A CA that signs, or signed, member certificates. */
export interface AuthorityRecord {
  /** The SHA-256 of its public key, in hex. */
  readonly pin: string;
  /** Its self-signed certificate, in PEM. */
  readonly certificate: string;
  /** Its private key, encrypted with the seal key. */
  readonly sealedKey: string;
  /** The seal key's id: the first digits of its SHA-256. */
  readonly seal: string;
  /**
   * Its cross-signed certificate, followed by the chain of the earlier CAs. Absent for the first
   * CA, and if the previous key was lost or compromised.
   */
  readonly bridge?: readonly string[];
}

/** The progress of a CA rotation. */
export interface Rotation {
  /**
   * - `announced`: members start to trust the new CA, and the old one signs;
   * - `switched`: the new CA signs, and members renew their certificates.
   */
  readonly step: "announced" | "switched";
  /** The policy revision at which this step began. */
  readonly revision: number;
  /** When this step began, in Unix milliseconds. */
  readonly since: Millis;
  /** The period over which members renew their certificates. */
  readonly overMs: Millis;
  /** If the old key is compromised, the id of the only token that survives. */
  readonly admin?: string;
}

/** A member that was removed. */
export interface Removal {
  /** Until when its certificates could be used or renewed, in Unix milliseconds. */
  readonly until: Millis;
  /** Whether all its certificates are from the CA that is being replaced. */
  readonly isOfOlder?: true;
}

/** A token's stored record, which never has its secret. */
export interface TokenRecord {
  /** Its id, whose first letter gives its kind. */
  readonly id: string;
  /** The SHA-256 of its secret, in hex: 160 random bits need no slow hash. */
  readonly hash: string;
  /** How many more machines it admits; `null`: any number. */
  readonly usesLeft: number | null;
  /** Its expiry, in Unix milliseconds; `null`: never. */
  readonly expiresAt: Millis | null;
  /** A client's roles. */
  readonly roles: readonly string[];
  /** Its creator's description. */
  readonly note: string;
  /** Its creation time, in Unix milliseconds. */
  readonly createdAt: Millis;
  /** The member that wrote it to a file on its host. */
  readonly node?: NodeId;
}

/** The record of a member's latest certificate. */
export interface IssueRecord {
  /** The member. */
  readonly node: NodeId;
  /** Its kind, which never changes. */
  readonly kind: MemberKind;
  /** The SHA-256 of its public key (SPKI, DER), in hex. */
  readonly key: string;
  /** The certificate's expiry, in Unix milliseconds. */
  readonly notAfter: Millis;
  /** When it was admitted, or last renewed. */
  readonly at: Millis;
  /** The pin of the signing CA. */
  readonly authority?: string;
  /** The token that admitted it; absent for the cluster's first node. */
  readonly token?: string;
}

/**
 * The chain that a member presents. It includes the cross-signed CAs, so that holders of older
 * tokens still trust it.
 */
export function chainOf(
  certificate: string,
  { certificate: own, bridge }: Pick<AuthorityRecord, "certificate" | "bridge">,
): string[] {
  return [certificate, ...(bridge ?? [own])];
}

/** Why a CA's record is invalid, if it is. */
export function checkAuthority(value: unknown): string | undefined {
  if (!isJsonObject(value)) return "a CA must be an object";
  const { pin, certificate, sealedKey, seal } = value;
  if (!isDigest(pin)) return '"pin" is 64 digits';
  const isSound = [certificate, sealedKey, seal].every((text) =>
    isNonEmptyString(text, AUTHORITY_CHARACTERS)
  );
  if (!isSound) return "a CA needs a certificate, a sealed key and its seal";
  const { bridge } = value;
  const isBridge = bridge === undefined || (Array.isArray(bridge) && bridge.length > 1 &&
    bridge.length <= AUTHORITIES_LED_TO + 1 && bridge.every((each) =>
      isNonEmptyString(each, AUTHORITY_CHARACTERS)
    ));
  return isBridge ? undefined : "a CA chain must be a short array of at least two certificates";
}

/** Why a token's record is invalid, if it is. */
export function checkToken(value: unknown): string | undefined {
  if (!isJsonObject(value)) return "a token must be an object";
  const { id, hash, usesLeft, expiresAt, roles, note, createdAt } = value;
  if (typeof id !== "string" || kindOf(id) === undefined || id.length !== 11) {
    return "a token's id must be a letter and 10 digits";
  }
  if (!isDigest(hash)) return '"hash" is 64 digits';
  if (usesLeft !== null && !isInteger(usesLeft)) return '"usesLeft" must be an integer, or null';
  if (expiresAt !== null && !isInteger(expiresAt)) return '"expiresAt" must be a time, or null';
  if (!isInteger(createdAt)) return '"createdAt" must be a time';
  if (typeof note !== "string" || note.length > NOTE_CHARACTERS) {
    return `"note" must be a string of at most ${NOTE_CHARACTERS} characters`;
  }
  const areRoles = Array.isArray(roles) && roles.length <= ROLES_PER_TOKEN &&
    roles.every((role) => isNonEmptyString(role, ROLE_NAME_CHARACTERS));
  return areRoles ? undefined : `"roles" must be an array of at most ${ROLES_PER_TOKEN} names`;
}

function isDigest(value: unknown): value is string {
  return typeof value === "string" && /^[0-9a-f]{64}$/.test(value);
}
