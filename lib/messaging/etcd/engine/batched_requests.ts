import type { EtcdTxnRequest, EtcdTxnResponse } from "../../../base/etcd_protocol/mod.ts";
import {
  type Clock,
  invariant,
  LEADER_WAIT_MS,
  type Millis,
  SESSION_RESULTS,
  utf8Bytes,
} from "../../../base/core/mod.ts";
import { CallerDeadline, type Doubt } from "../../../cluster/state/access/mod.ts";
import { mayBeDone, noAnswer } from "./errors.ts";
import {
  BATCH_COMMANDS,
  BATCH_VALUE_BYTES,
  LAST_TRY_MS,
  SINGLE_REQUESTS,
  TRY_MS,
} from "./limits.ts";
import type { EtcdRequests } from "./requests.ts";
import type { StampId } from "./stamps.ts";

/** A stamped transaction on a single key. */
export interface KeyRequest {
  readonly key: string;
  readonly id: StampId;
  readonly txn: EtcdTxnRequest;
}

/** The result of a batched request. Without a reply, the request is retried alone. */
type Verdict = { readonly answer: EtcdTxnResponse } | { readonly isUnknown: boolean };

interface Waiting extends KeyRequest {
  readonly bytes: number;
  readonly verdict: Promise<Verdict>;
  readonly judge: (verdict: Verdict) => void;
  readonly since: Millis;
  isWanted: boolean;
  isSent: boolean;
}

/**
 * Batches single-key requests: the first few are sent at once, and those that arrive meanwhile
 * share one transaction, so many writers cost little more than a few.
 *
 * The parts of a batch have different keys and are independent. Each has its own stamp, and can be
 * retried alone.
 */
export class BatchedRequests {
  readonly #requests: EtcdRequests;
  readonly #clock: Clock;
  readonly #nobody: CallerDeadline;
  #waiting: Waiting[] = [];
  #underWay = 0;

  constructor(requests: EtcdRequests, clock: Clock) {
    this.#requests = requests;
    this.#clock = clock;
    this.#nobody = new CallerDeadline(clock, {});
  }

  /** Sends a request with retries, like `EtcdRequests.ask`. */
  ask(request: KeyRequest, caller: CallerDeadline, doubt: Doubt): Promise<EtcdTxnResponse> {
    return this.#underWay < SINGLE_REQUESTS
      ? this.#askAlone(request, caller, doubt)
      : this.#askTogether(request, caller, doubt);
  }

  async #askTogether(
    request: KeyRequest,
    caller: CallerDeadline,
    doubt: Doubt,
  ): Promise<EtcdTxnResponse> {
    const { promise: verdict, resolve: judge } = Promise.withResolvers<Verdict>();
    const bytes = utf8Bytes(request.key) + bytesOf(request.txn);
    const since = this.#clock.now();
    const waiting = { ...request, bytes, verdict, judge, since, isWanted: true, isSent: false };
    this.#waiting.push(waiting);
    const found = await caller.wait(verdict);
    if (found !== undefined && "answer" in found) return found.answer;
    waiting.isWanted = false;
    doubt.isUnknown ||= found?.isUnknown ?? waiting.isSent;
    caller.check();
    if (found !== undefined && !this.#isOver(waiting)) {
      return await this.#askAlone(request, caller, doubt);
    }
    this.#requests.check();
    throw noAnswer(this.#requests.client.endpoints(), undefined);
  }

  #askAlone(
    { txn }: KeyRequest,
    caller: CallerDeadline,
    doubt: Doubt,
  ): Promise<EtcdTxnResponse> {
    this.#underWay++;
    const asked = this.#requests.ask("txn", txn, caller, doubt);
    asked.then(this.#ended, this.#ended);
    return asked;
  }

  /**
   * Sends the waiting requests in batches. Changes of the same key go in separate batches, in order
   * but without waiting for replies.
   */
  readonly #ended = (): void => {
    this.#underWay--;
    if (this.#underWay >= SINGLE_REQUESTS) return;
    while (this.#waiting.length > 0) this.#sendSome();
  };

  #sendSome(): void {
    const [together, later]: [Waiting[], Waiting[]] = [[], []];
    const taken = new Set<string>();
    let bytes = 0;
    for (const each of this.#waiting) {
      if (!each.isWanted) continue;
      if (this.#isOver(each)) {
        each.judge({ isUnknown: false });
        continue;
      }
      const isFull = together.length >= BATCH_COMMANDS ||
        (together.length > 0 && bytes + each.bytes > BATCH_VALUE_BYTES);
      const key = `k/${each.key}`;
      const slot = slotOf(each.id);
      if (isFull || taken.has(key) || taken.has(slot)) {
        later.push(each);
        continue;
      }
      together.push(each);
      taken.add(key).add(slot);
      bytes += each.bytes;
    }
    this.#waiting = later;
    if (together.length > 0) void this.#send(together);
  }

  /** Whether the request has used up its wait for an etcd leader. */
  #isOver({ since }: Waiting): boolean {
    return this.#clock.now() - since >= LEADER_WAIT_MS - LAST_TRY_MS;
  }

  async #send(together: readonly Waiting[]): Promise<void> {
    this.#underWay++;
    for (const each of together) each.isSent = true;
    try {
      const success = together.map(({ txn }) => ({ requestTxn: txn }));
      const { responses, header } = await this.#requests.once(
        "txn",
        { success },
        this.#nobody,
        TRY_MS,
      );
      for (const [at, { judge }] of together.entries()) {
        const response = responses[at];
        invariant(response !== undefined && "responseTxn" in response, "each part has its answer");
        judge({ answer: { ...response.responseTxn, header } });
      }
    } catch (error) {
      // Retry each alone, so that one bad request does not fail the others.
      for (const { judge } of together) judge({ isUnknown: mayBeDone(error) });
    } finally {
      this.#ended();
    }
  }
}

function slotOf({ session, sequence }: StampId): string {
  return `${session}/${sequence % SESSION_RESULTS}`;
}

/** The approximate size of a transaction: that of its values. */
function bytesOf({ success = [], failure = [] }: EtcdTxnRequest): number {
  let bytes = 0;
  for (const each of [...success, ...failure]) {
    if ("requestPut" in each) bytes += each.requestPut.value?.length ?? 0;
    else if ("requestTxn" in each) bytes += bytesOf(each.requestTxn);
  }
  return bytes;
}
