import {
  isInteger,
  isJsonObject,
  isNonEmptyString,
  type MemberKind,
  type Millis,
  type NodeId,
} from "../../core/mod.ts";
import {
  AUTHORITIES_LED_TO,
  AUTHORITY_CHARACTERS,
  NOTE_CHARACTERS,
  ROLE_NAME_CHARACTERS,
  ROLES_PER_TOKEN,
} from "./limits.ts";
import { kindOf } from "./token.ts";

/** An authority that signs, or signed, the members' certificates. */
export interface AuthorityRecord {
  /** The SHA-256 of its public key, in hex. */
  readonly pin: string;
  /** Its certificate, in PEM, signed by itself. */
  readonly certificate: string;
  /** Its private key, sealed: only who has the seal key can sign with it. */
  readonly sealedKey: string;
  /** Which seal key opens that: the first digits of its SHA-256. */
  readonly seal: string;
  /**
   * What leads from the authority before it: its certificate signed by that, and that one's own.
   * Absent for the first, and for one that replaces a key that nobody has any more.
   */
  readonly bridge?: readonly string[];
}

/** How far the change from one authority to the next has come. */
export interface Rotation {
  /**
   * - `announced`: all are to trust the new one, and the old one signs;
   * - `switched`: the new one signs, and all are to get its certificates.
   */
  readonly step: "announced" | "switched";
  /** The policy that says so: members that have it, or a newer one, know. */
  readonly revision: number;
  /** When the step began, in milliseconds since 1970. */
  readonly since: Millis;
  /** Over how long members get their new certificates. */
  readonly overMs: Millis;
  /** Where the key of the present one is in wrong hands: the one token that counts on. */
  readonly admin?: string;
}

/** A member that was removed. */
export interface Removal {
  /** Milliseconds since 1970 until which its certificates would count. */
  readonly until: Millis;
  /** Whether none of them is of the authority that is about to be the only one. */
  readonly isOfOlder?: true;
}

/** What the cluster knows of a token: never its secret. */
export interface TokenRecord {
  /** By which it is known; its first letter says what it is good for. */
  readonly id: string;
  /** The SHA-256 of its secret, in hex: 160 random bits need no slower one. */
  readonly hash: string;
  /** How many machines it may still let in; `null`: any number. */
  readonly usesLeft: number | null;
  /** Milliseconds since 1970 from which on it is worth nothing; `null`: it never ends. */
  readonly expiresAt: Millis | null;
  /** What a client may do with it. */
  readonly roles: readonly string[];
  /** What it is for, in the words of who made it. */
  readonly note: string;
  /** Milliseconds since 1970 when it was made. */
  readonly createdAt: Millis;
}

/** To whom certificates were issued. */
export interface IssueRecord {
  /** Who it is. */
  readonly node: NodeId;
  /** What it may be in the cluster; the same for good. */
  readonly kind: MemberKind;
  /** The SHA-256 of its public key (SPKI, DER), in hex. */
  readonly key: string;
  /** Milliseconds since 1970 at which the last certificate that it was given ends. */
  readonly notAfter: Millis;
  /** When it was let in, or last given a certificate. */
  readonly at: Millis;
  /** The authority that signed that certificate, by its pin. */
  readonly authority?: string;
  /** The token that let it in; absent for who founded the cluster. */
  readonly token?: string;
}

/**
 * What a member shows that an authority signed for: its own certificate, and each step up to the
 * authority. One that has replaced another shows how that one leads to it, so that holders of older
 * tokens still believe it.
 */
export function chainOf(
  certificate: string,
  { certificate: own, bridge }: Pick<AuthorityRecord, "certificate" | "bridge">,
): string[] {
  return [certificate, ...(bridge ?? [own])];
}

/** What is wrong with an authority's record. */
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

/** What is wrong with a token's record. */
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
