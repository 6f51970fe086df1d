import type { EtcdTxnRequest, EtcdTxnResponse } from "../protocol/mod.ts";
import {
  type Clock,
  invariant,
  LEADER_WAIT_MS,
  type Millis,
  SESSION_RESULTS,
  utf8Bytes,
} from "../../core/mod.ts";
import { CallerDeadline, type Doubt } from "../../state/access/mod.ts";
import { mayBeDone, noAnswer } from "./errors.ts";
import { GATHERED, GATHERED_BYTES, LAST_TRY_MS, SINGLE_REQUESTS, TRY_MS } from "./limits.ts";
import type { EtcdRequests } from "./requests.ts";
import type { StampId } from "./stamps.ts";

/** A stamped transaction that is about a single key. */
export interface KeyRequest {
  /** The name of the key. */
  readonly key: string;
  /** Which command it is. */
  readonly id: StampId;
  /** What is asked of etcd. */
  readonly txn: EtcdTxnRequest;
}

/** What became of a request that went with others; without an answer it is made alone. */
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
 * Makes requests about single keys: the first few at once, and those that come meanwhile together,
 * as parts of one transaction. So many writers cost little more than a few.
 *
 * Parts are about different keys, hence none of them matters to another. Each has its own stamp,
 * and may be made again, alone.
 */
export class GatheredRequests {
  readonly #requests: EtcdRequests;
  readonly #clock: Clock;
  readonly #nobody: CallerDeadline;
  #waiting: Waiting[] = [];
  #underWay = 0;

  /** Makes none yet. */
  constructor(requests: EtcdRequests, clock: Clock) {
    this.#requests = requests;
    this.#clock = clock;
    this.#nobody = new CallerDeadline(clock, {});
  }

  /**
   * Makes a request until there is an answer.
   *
   * @param doubt is set when a try may have been done, and its answer was lost.
   * @throws {EtcdError} what etcd refused it with.
   * @throws {ClusterError} `NO_QUORUM`, `TIMEOUT` or `CANCELLED`.
   */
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
   * Those that wait go now, as many as may go together. Several changes of one key each go in a
   * request of their own, one behind the other, without waiting for answers.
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
      const isFull = together.length >= GATHERED ||
        (together.length > 0 && bytes + each.bytes > GATHERED_BYTES);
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

  /** Whether it has waited for as long as an etcd without a leader is waited for. */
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
      // What is wrong with one of them is not to befall the others.
      for (const { judge } of together) judge({ isUnknown: mayBeDone(error) });
    } finally {
      this.#ended();
    }
  }
}

/** Where a command leaves its stamp. */
function slotOf({ session, sequence }: StampId): string {
  return `${session}/${sequence % SESSION_RESULTS}`;
}

/** About how large a transaction is: its values are most of it. */
function bytesOf({ success = [], failure = [] }: EtcdTxnRequest): number {
  let bytes = 0;
  for (const each of [...success, ...failure]) {
    if ("requestPut" in each) bytes += each.requestPut.value?.length ?? 0;
    else if ("requestTxn" in each) bytes += bytesOf(each.requestTxn);
  }
  return bytes;
}
