/**
 * The transaction ids of one-phase attempts. They are derived, so that any member can fence a
 * delivery, or find the sessions of a job, without a log entry that lists them.
 *
 * @module
 */
import { digestOf } from "../queues/table/mod.ts";
import { branchId } from "./protocol/mod.ts";

/** Digits of the id that stand for the delivery. */
const DELIVERY_DIGITS = 12;

/** The id of a delivery's transaction. A collision would only fail an attempt. */
export function attemptId(job: string, token: string): string {
  return jobPart(job) + digitsOf(token).slice(-DELIVERY_DIGITS);
}

/** The gid of that transaction's only database. */
export function attemptGid(job: string, token: string): string {
  return `${branchId(attemptId(job, token), 0)}_0`;
}

/** What the ids of all attempts of a job start with. */
export function jobPart(job: string): string {
  const digits = digitsOf(job);
  return `j${digits.slice(1, 8)}-${digits.slice(8)}-`;
}

/** That part of a transaction id. */
export function jobPartIn(id: string): string {
  return id.slice(0, -DELIVERY_DIGITS);
}

function digitsOf(text: string): string {
  return digestOf(text, 0).map((word) => word.toString(36).padStart(8, "0").slice(-8)).join("");
}
