import { DATABASES_PER_PARTICIPANT, PARTICIPANTS, STORE_CHARACTERS } from "./limits.ts";

export { isResourceName } from "../../queues/protocol/mod.ts";

// transaction  CLUSTER-EPOCH-RANDOM
// branch       muster_TRANSACTION_PARTICIPANT
// gid          BRANCH_DATABASE, or BRANCH itself for a participant's own hooks
// token        TRANSACTION.SECRET[/PARTICIPANT...], with the participants that a call came through
const ID = "[0-9a-z]{8}-[0-9a-z]{8}-[0-9a-z]{12}";
const TRANSACTION = new RegExp(`^${ID}$`);
const GID = new RegExp(`^(muster_(${ID})_(\\d{1,2}))(?:_\\d)?$`);
const TOKEN = new RegExp(`^(${ID})\\.([0-9a-z]{16})((?:/\\d{1,2})*)$`);

/** Whether a value is a transaction id. */
export function isTransactionId(value: unknown): value is string {
  return typeof value === "string" && TRANSACTION.test(value);
}

/** Whether a transaction is an attempt of a one-phase job. A cluster's part is hexadecimal. */
export function isAttempt(id: string): boolean {
  return id.startsWith("j");
}

/** Whether a value is a job id that may appear in SQL. */
export function isJobId(value: unknown): value is string {
  return typeof value === "string" && /^[0-9a-z_-]{1,64}$/.test(value);
}

/** Whether a value can name the store of a participant's hooks. */
export function isStoreName(value: unknown): value is string {
  return typeof value === "string" && value !== "" && value.length <= STORE_CHARACTERS;
}

/** A job id as an SQL literal. */
export function jobLiteral(id: string): string {
  if (!isJobId(id)) throw new TypeError("Invalid job id");
  return `'${id}'`;
}

/** The last digits of a UUID, which are random. */
export function tailOf(uuid: string, length: number): string {
  return uuid.replaceAll("-", "").slice(-length);
}

/** The cluster and the epoch in which a transaction began. */
export function originOf(id: string): { cluster: string; epoch: string } {
  return { cluster: id.slice(0, 8), epoch: id.slice(9, 17) };
}

/** The id of a participant's branch. */
export function branchId(id: string, participant: number): string {
  return `muster_${id}_${participant}`;
}

/** Reads a gid; `undefined` if Muster did not make it. */
export function parseGid(
  gid: unknown,
): { id: string; branch: string; participant: number } | undefined {
  const [, branch, id = "", participant] = (typeof gid === "string" && GID.exec(gid)) || [];
  return branch === undefined ? undefined : { id, branch, participant: Number(participant) };
}

/** A gid as an SQL literal. Two-phase commit statements take no parameters. */
export function gidLiteral(gid: string): string {
  if (!GID.test(gid)) throw new TypeError("Invalid branch id");
  return `'${gid}'`;
}

/**
 * The key of a PostgreSQL advisory lock. A node holds it from finding a branch's session until it
 * has signalled it, and a participant waits for it before the session may serve other work.
 */
export const SESSION_FENCE = "1836413812, 0";

/** Reads the `tx` of a call; `undefined` if it is malformed. */
export function parseTxToken(
  token: string,
): { id: string; secret: string; callers: number[] } | undefined {
  const [, id, secret = "", path = ""] = TOKEN.exec(token) ?? [];
  return id === undefined
    ? undefined
    : { id, secret, callers: path.split("/").slice(1).map(Number) };
}

/** Every gid that a transaction can have in a database. */
export function possibleGids(id: string): string[] {
  return Array.from(
    { length: PARTICIPANTS * DATABASES_PER_PARTICIPANT },
    (_, index) => `${branchId(id, index % PARTICIPANTS)}_${Math.floor(index / PARTICIPANTS)}`,
  );
}

/** The nonce of an enlistment. It also carries the name of the participant's program. */
export function nonceOf(uuid: string, program: string | undefined): string {
  return tailOf(uuid, 12) + (program === undefined ? "" : ` ${program}`);
}

/** The program in a nonce, if it has one. */
export function programIn(nonce: string): string | undefined {
  return nonce.slice(13) || undefined;
}
