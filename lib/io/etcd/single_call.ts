import { constants } from "node:http2";
import { onAbort } from "../../core/mod.ts";
import {
  AnswerReader,
  decodeMessage,
  ETCD_CODES,
  EtcdError,
  isEtcdRefusal,
  isWrongMember,
  type Method,
  notEtcd,
  statusOf,
} from "../../etcd/protocol/mod.ts";
import type { Connection } from "./connection.ts";

/** A request that is answered once. */
export interface SingleCall {
  /** What is asked. */
  readonly method: Method;
  /** The request, encoded. */
  readonly body: Uint8Array;
  /** Whether it changes anything when it is done. */
  readonly mayChange: boolean;
  /** Milliseconds that an endpoint has to answer. */
  readonly timeoutMs: number;
  /** Gives it up. */
  readonly signal: AbortSignal | undefined;
}

/**
 * Makes a request over a connection that is ready.
 *
 * @throws {EtcdError}
 */
export function askOnce(
  connection: Connection,
  call: SingleCall,
  headers: Readonly<Record<string, string>>,
): Promise<object> {
  const { method, signal, timeoutMs } = call;
  if (signal?.aborted) throw givenUp();
  const { promise, resolve, reject } = Promise.withResolvers<object>();
  const stream = connection.request(method.path, headers);
  let answer: object | undefined;
  let failure: EtcdError | undefined;
  let isGreeted = false;
  let hasStatus = false;
  let isDone = false;

  const end = () => {
    if (isDone) return;
    isDone = true;
    clearTimeout(timer);
    stopListening();
    if (failure === undefined && answer !== undefined) return resolve(answer);
    const { code, message, answerBytes, cause } = failure ?? notEtcd("it is empty");
    const isRefused = isEtcdRefusal(code) || isWrongMember(message);
    // What was too large was done before it was answered.
    const sent = call.mayChange && (answerBytes !== undefined || !isRefused);
    reject(new EtcdError(code, message, { sent, answerBytes, cause }));
  };
  const fail = (error: EtcdError) => {
    failure ??= error;
    end();
    stream.close(constants.NGHTTP2_CANCEL);
  };
  const abort = () => fail(givenUp());
  const timer = setTimeout(() => {
    fail(new EtcdError(ETCD_CODES.DEADLINE_EXCEEDED, `no answer in ${timeoutMs} ms`));
  }, timeoutMs);
  const stopListening = onAbort(signal, abort);
  const reader = new AnswerReader((message) => {
    if (answer !== undefined) throw notEtcd("it was sent twice");
    answer = decodeAnswer(method, message);
  });

  stream.on("response", (headers) => {
    isGreeted = true;
    connection.hear();
    const status = headers[constants.HTTP2_HEADER_STATUS];
    if (Number(status) !== 200) {
      failure = notEtcd(`HTTP ${status}`);
      fail(failure);
    } else if (failure !== undefined) fail(failure);
    else if (headers["grpc-status"] !== undefined) {
      failure = statusOf(headers);
      end();
    }
  });
  stream.on("data", (chunk: Uint8Array) => {
    if (failure !== undefined) return;
    try {
      reader.push(chunk);
    } catch (error) {
      // The first bytes may come before the headers, which may say more of what is wrong.
      failure = error as EtcdError;
      if (isGreeted) fail(failure);
    }
  });
  stream.on("trailers", (trailers) => {
    hasStatus = true;
    failure ??= statusOf(trailers);
    // The last bytes may come behind the trailers.
    if (failure !== undefined || answer !== undefined) end();
  });
  stream.on("error", () => {});
  stream.on("close", () => {
    const isWhole = stream.rstCode === constants.NGHTTP2_NO_ERROR && connection.error === undefined;
    if (!isWhole) failure ??= connection.error ?? broken();
    else if (reader.isCutOff) failure ??= notEtcd("it is truncated");
    else if (!hasStatus) failure ??= notEtcd("it ends without a status");
    end();
  });
  stream.end(call.body);
  return promise;
}

/** Reads an answer; anything else is an error with a name. */
export function decodeAnswer(method: Method, message: Uint8Array): object {
  try {
    return decodeMessage(method.response, message);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw notEtcd(error.message, error);
  }
}

/** The error of a request whose caller does not want it any more. */
export function givenUp(): EtcdError {
  return new EtcdError(ETCD_CODES.CANCELLED, "the request was cancelled");
}

/** The error of a stream that ended by itself. */
export function broken(): EtcdError {
  return new EtcdError(ETCD_CODES.UNAVAILABLE, "the connection broke");
}
