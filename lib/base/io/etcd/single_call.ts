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
} from "../../etcd_protocol/mod.ts";
import type { Connection } from "./connection.ts";

/** A unary gRPC call. */
export interface SingleCall {
  readonly method: Method;
  /** The request, encoded. */
  readonly body: Uint8Array;
  /** Whether it may change etcd's state. */
  readonly mayChange: boolean;
  /** The timeout per endpoint. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/** Makes one call over a ready connection. Fails with an `EtcdError`. */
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
    // A response that is too large still means that the request was applied.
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
      // Data may arrive before the headers, which may explain the error better.
      failure = error as EtcdError;
      if (isGreeted) fail(failure);
    }
  });
  stream.on("trailers", (trailers) => {
    hasStatus = true;
    failure ??= statusOf(trailers);
    // The last data may arrive after the trailers.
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

/** Decodes a response, or throws an `EtcdError` if it is malformed. */
export function decodeAnswer(method: Method, message: Uint8Array): object {
  try {
    return decodeMessage(method.response, message);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw notEtcd(error.message, error);
  }
}

/** The error for a cancelled request. */
export function givenUp(): EtcdError {
  return new EtcdError(ETCD_CODES.CANCELLED, "the request was cancelled");
}

/** The error for a stream that ended unexpectedly. */
export function broken(): EtcdError {
  return new EtcdError(ETCD_CODES.UNAVAILABLE, "the connection broke");
}
