import {
  ETCD_CODES,
  type EtcdCallOptions,
  type EtcdCalls,
  type EtcdClient,
  type EtcdEndpointView,
  EtcdError,
  type EtcdLeaseRequest,
  type EtcdStream,
  type EtcdStreamHandler,
  type EtcdStreams,
  type EtcdWatchRequest,
  isEtcdRead,
  isEtcdRefusal,
} from "../../../../lib/base/etcd_protocol/mod.ts";
import { largeAnswer } from "./false_checks.ts";
import type { FalseEtcd } from "./false_etcd.ts";
import { Lane } from "./false_network.ts";

/** Milliseconds that a request has by default. */
const TIMEOUT_MS = 2_000;
const ADDRESS = "10.0.0.5:2379";

/** The port to a false etcd, with the promises of the real one. */
export class FalseClient implements EtcdClient {
  readonly #etcd: FalseEtcd;
  readonly #calls = new Set<(error: EtcdError) => void>();
  readonly #streams = new Set<(error: EtcdError | undefined) => void>();
  #isClosed = false;
  #view: EtcdEndpointView = { address: ADDRESS, state: "untried" };

  constructor(etcd: FalseEtcd) {
    this.#etcd = etcd;
  }

  call<Name extends keyof EtcdCalls>(
    name: Name,
    request: EtcdCalls[Name]["request"],
    { signal, timeoutMs = TIMEOUT_MS }: EtcdCallOptions = {},
  ): Promise<EtcdCalls[Name]["response"]> {
    const { promise, resolve, reject } = Promise.withResolvers<EtcdCalls[Name]["response"]>();
    const mayChange = !isEtcdRead(name, request);
    const { clock } = this.#etcd;
    const fail = ({ code, message, answerBytes }: EtcdError, sent: boolean) => {
      if (!end()) return;
      const about = { sent: sent && mayChange, endpoint: ADDRESS, answerBytes };
      reject(new EtcdError(code, message, about));
    };
    const broken = (error: EtcdError) => fail(error, true);
    const aborted = () => fail(new EtcdError(ETCD_CODES.CANCELLED, "given up"), true);
    const timer = clock.setTimer(timeoutMs, () => {
      const error = new EtcdError(ETCD_CODES.DEADLINE_EXCEEDED, `no answer in ${timeoutMs} ms`);
      this.#see("silent", error);
      fail(error, true);
    });
    const end = () => {
      timer.cancel();
      signal?.removeEventListener("abort", aborted);
      return this.#calls.delete(broken);
    };
    this.#calls.add(broken);
    signal?.addEventListener("abort", aborted);
    const refused = this.#refusal(signal);
    if (refused !== undefined) {
      queueMicrotask(() => fail(refused, false));
      return promise;
    }
    this.#send(name, request, (answer) => {
      if (answer instanceof EtcdError) return fail(answer, !isEtcdRefusal(answer.code));
      const tooLarge = largeAnswer(answer);
      if (tooLarge !== undefined) return fail(tooLarge, true);
      if (!end()) return;
      this.#see("answers");
      resolve(answer);
    });
    return promise;
  }

  open<Name extends keyof EtcdStreams>(
    name: Name,
    handler: EtcdStreamHandler<EtcdStreams[Name]["response"]>,
  ): EtcdStream<EtcdStreams[Name]["request"]> {
    const { deliveries } = this.#etcd;
    this.#etcd.opened++;
    const [there, back] = [new Lane(deliveries), new Lane(deliveries)];
    const end = (error: EtcdError | undefined) => {
      if (!close()) return;
      queueMicrotask(() => handler.onEnd(error));
    };
    const close = () => {
      if (watches !== undefined) this.#etcd.endWatch(watches);
      return this.#streams.delete(end);
    };
    const carry = (lane: Lane, work: () => void) => {
      if (!this.#streams.has(end)) return;
      if (deliveries.happens("brokenStream")) return end(broken());
      lane.push(() => this.#streams.has(end) && work());
    };
    const tell = (message: EtcdStreams[Name]["response"]) =>
      carry(back, () => handler.onMessage(message));
    const watches = name === "watch" ? this.#etcd.watch(tell) : undefined;
    this.#streams.add(end);
    const refused = this.#refusal();
    if (refused !== undefined) end(refused);
    return {
      send: (request) =>
        carry(there, () =>
          deliveries.arrive(() => {
            if (watches !== undefined) {
              this.#etcd.requests++;
              return watches.receive(request as EtcdWatchRequest);
            }
            const answer = this.#etcd.keepAlive((request as EtcdLeaseRequest).id);
            if (answer !== undefined) tell(answer);
          })),
      close: () => void close(),
    };
  }

  /** How many streams are open. */
  get openStreams(): number {
    return this.#streams.size;
  }

  endpoints(): readonly EtcdEndpointView[] {
    return [this.#view];
  }

  async examine(): Promise<void> {
    try {
      const { header, leader, version, errors } = await this.call("status", {});
      const member = { isLeader: leader === header.memberId, version, alarms: errors };
      this.#view = { ...this.#view, member };
    } catch {
      // The view says what is wrong.
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#streams.clear();
    for (const fail of [...this.#calls]) fail(new EtcdError(ETCD_CODES.CANCELLED, "closed"));
  }

  /** The other side is gone. */
  breakConnections(): void {
    for (const fail of [...this.#calls]) fail(broken());
    for (const end of [...this.#streams]) end(broken());
  }

  #send<Name extends keyof EtcdCalls>(
    name: Name,
    request: EtcdCalls[Name]["request"],
    answered: (answer: EtcdCalls[Name]["response"] | EtcdError) => void,
  ): void {
    const etcd = this.#etcd;
    const { deliveries } = etcd;
    const arrive = (delay: number, then: typeof answered) =>
      deliveries.later(delay, () => deliveries.arrive(() => etcd.answer(name, request, then)));
    if (deliveries.happens("doubled")) arrive(deliveries.draw("lateMs"), () => {});
    if (deliveries.happens("lostRequest")) return;
    const more = deliveries.happens("late") ? deliveries.draw("lateMs") : 0;
    arrive(deliveries.draw("delayMs") + more, (answer) => {
      if (deliveries.happens("lostAnswer") || etcd.loses(name, request)) return;
      deliveries.later(deliveries.draw("delayMs"), () => answered(answer));
    });
  }

  /** Why nothing can be asked now, if so. */
  #refusal(signal?: AbortSignal): EtcdError | undefined {
    if (this.#isClosed) return new EtcdError(ETCD_CODES.CANCELLED, "closed");
    if (signal?.aborted) return new EtcdError(ETCD_CODES.CANCELLED, "given up");
    if (this.#etcd.isListening) return undefined;
    const error = new EtcdError(ETCD_CODES.UNAVAILABLE, "connection refused");
    this.#see("refused", error);
    return error;
  }

  #see(state: EtcdEndpointView["state"], error?: EtcdError): void {
    const lastError = error?.message ?? this.#view.lastError;
    this.#view = { address: ADDRESS, state, ...lastError !== undefined && { lastError } };
  }
}

function broken(): EtcdError {
  return new EtcdError(ETCD_CODES.UNAVAILABLE, "the connection broke");
}
