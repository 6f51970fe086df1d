import { tally } from "../../../base/core/mod.ts";
import {
  HTTP2_LOAN_GROWTH,
  HTTP2_LOAN_PARTS,
  HTTP2_LOANS_BYTES,
  HTTP2_OWN_LOAN_WEIGHT,
} from "../limits.ts";

/** The memory budget from which HTTP/2 uploads borrow to enlarge their flow-control windows. */
export class WindowLoans {
  /** The bytes lent to each client address. One without a loan has no entry. */
  readonly #byAddress = new Map<string, number>();
  #total = 0;

  /** The largest loan for an upload that has `ownBytes`: a share of what the others have left. */
  offer(address: string, ownBytes: number): number {
    const addressBytes = this.#byAddress.get(address) ?? 0;
    // Other loans to the same address count extra, so that one client cannot take the whole budget.
    const counted = this.#total - addressBytes + HTTP2_OWN_LOAN_WEIGHT * (addressBytes - ownBytes);
    return Math.max(0, Math.floor((HTTP2_LOANS_BYTES - counted) / HTTP2_LOAN_PARTS));
  }

  /** Lends bytes, or takes them back if they are negative. */
  change(address: string, bytes: number): void {
    tally(this.#byAddress, address, bytes);
    this.#total += bytes;
  }
}

/**
 * The size of an HTTP/2 upload's window, which limits both its rate and its memory.
 *
 * Every stream has a small window of its own, so no upload can stop another. It borrows more while
 * its worker reads fast. Credit cannot be withdrawn, so a loan shrinks only as bytes are passed on.
 * An idle stream may keep its credit for days, so meanwhile its loan does not count. If many such
 * streams wake up and stall, `WaitingUploads` bounds their memory.
 */
export class UploadWindow {
  readonly #loans: WindowLoans;
  readonly #address: string;
  #loanBytes = 0;
  /** What `#loans` has on record: the loan, or 0 while the stream is idle. */
  #countedBytes = 0;
  /** The bytes that were passed on, halved in each sweep. */
  #recentBytes = 0;

  constructor(loans: WindowLoans, address: string) {
    this.#loans = loans;
    this.#address = address;
  }

  /** Counts bytes that were passed on, and returns how many more the client may send for them. */
  renew(bytes: number): number {
    this.#recentBytes += bytes;
    const offered = this.#loans.offer(this.#address, this.#countedBytes);
    const wanted = Math.min(HTTP2_LOAN_GROWTH * this.#recentBytes, offered);
    const change = Math.max(wanted - this.#loanBytes, -bytes);
    this.#loanBytes += change;
    this.#count(this.#loanBytes);
    return bytes + change;
  }

  /** `isHolding` says whether bytes wait for the worker. */
  sweep(isHolding: boolean): void {
    this.#recentBytes = Math.floor(this.#recentBytes / 2);
    const isIdle = this.#recentBytes === 0 && !isHolding;
    this.#count(isIdle ? 0 : this.#loanBytes);
  }

  /** Returns the loan, once no bytes wait and none can arrive. */
  close(): void {
    this.#loanBytes = 0;
    this.#count(0);
  }

  #count(bytes: number): void {
    if (bytes === this.#countedBytes) return;
    this.#loans.change(this.#address, bytes - this.#countedBytes);
    this.#countedBytes = bytes;
  }
}
