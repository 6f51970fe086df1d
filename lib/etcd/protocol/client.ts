import type { Millis } from "../../core/mod.ts";
import type {
  EtcdAuthenticateRequest,
  EtcdAuthenticateResponse,
  EtcdBareResponse,
  EtcdCompactionRequest,
  EtcdDeleteRangeRequest,
  EtcdDeleteRangeResponse,
  EtcdLeaseGrantRequest,
  EtcdLeaseRequest,
  EtcdLeaseResponse,
  EtcdLeaseTimeToLiveRequest,
  EtcdLeaseTimeToLiveResponse,
  EtcdPutRequest,
  EtcdPutResponse,
  EtcdRangeRequest,
  EtcdRangeResponse,
  EtcdStatusResponse,
  EtcdTxnRequest,
  EtcdTxnResponse,
  EtcdWatchRequest,
  EtcdWatchResponse,
} from "./messages.ts";

/** What etcd is asked once, and answers once. */
export interface EtcdCalls {
  /** Reads keys. */
  range: { request: EtcdRangeRequest; response: EtcdRangeResponse };
  /** Writes a key. */
  put: { request: EtcdPutRequest; response: EtcdPutResponse };
  /** Deletes keys. */
  deleteRange: { request: EtcdDeleteRangeRequest; response: EtcdDeleteRangeResponse };
  /** Does several things at one revision, under conditions. */
  txn: { request: EtcdTxnRequest; response: EtcdTxnResponse };
  /** Forgets old revisions. */
  compact: { request: EtcdCompactionRequest; response: EtcdBareResponse };
  /** Makes a lease. */
  leaseGrant: { request: EtcdLeaseGrantRequest; response: EtcdLeaseResponse };
  /** Ends a lease, and deletes its keys. */
  leaseRevoke: { request: EtcdLeaseRequest; response: EtcdBareResponse };
  /** Asks how long a lease still lives. */
  leaseTimeToLive: { request: EtcdLeaseTimeToLiveRequest; response: EtcdLeaseTimeToLiveResponse };
  /** Shows who asks. The client does that by itself when it was given a user. */
  authenticate: { request: EtcdAuthenticateRequest; response: EtcdAuthenticateResponse };
  /** Asks a member how it is. */
  status: { request: Readonly<Record<string, never>>; response: EtcdStatusResponse };
}

/** What is said both ways for as long as both sides like. */
export interface EtcdStreams {
  /** Changes of keys. */
  watch: { request: EtcdWatchRequest; response: EtcdWatchResponse };
  /** Keeps leases alive: an answer for each request, in order. */
  leaseKeepAlive: { request: EtcdLeaseRequest; response: EtcdLeaseResponse };
}

/** How a request is made. */
export interface EtcdCallOptions {
  /** Gives it up: it fails with `CANCELLED`. */
  readonly signal?: AbortSignal | undefined;
  /** Milliseconds that one endpoint has to answer. Default: 2,000. */
  readonly timeoutMs?: Millis | undefined;
}

/** What a stream tells its opener. */
export interface EtcdStreamHandler<Response> {
  /** Something was said. */
  onMessage(message: Response): void;
  /**
   * The stream is over, and nothing comes after it: with an error, or because etcd ended it in
   * order. It is not called after `close`, and never before `open` has returned.
   */
  onEnd(error: EtcdError | undefined): void;
}

/** A stream that was opened. */
export interface EtcdStream<Request> {
  /** Says something; harmless when the stream is over. What is said before it is open waits. */
  send(request: Request): void;
  /** Ends it. Its handler hears no more. */
  close(): void;
}

/** What is known of an endpoint. */
export interface EtcdEndpointView {
  /** Its address, as it was given. */
  readonly address: string;
  /**
   * - `answers`: it answered what it was last asked;
   * - `silent`: it did not in time;
   * - `refused`: nothing listens there, or it would not speak with us;
   * - `untried`: nobody has asked it yet.
   */
  readonly state: "answers" | "silent" | "refused" | "untried";
  /** What went wrong the last time that something did, for people. */
  readonly lastError?: string;
  /** Set while its name does not resolve. */
  readonly isUnresolved?: true;
  /** What the member of etcd there said when it was last examined. */
  readonly member?: EtcdMemberView;
}

/** A member of etcd, as it sees itself. */
export interface EtcdMemberView {
  /** Whether it leads the others. */
  readonly isLeader: boolean;
  /** Its version. */
  readonly version: string;
  /** What is wrong with all of etcd: alarms, such as `NOSPACE`, or that nobody leads. */
  readonly alarms: readonly string[];
}

/** One etcd, however many endpoints it has. */
export interface EtcdClient {
  /**
   * Makes a request, and gives the answer of whichever endpoint answers.
   *
   * The next endpoint is asked when the one before certainly did nothing. Whatever changes nothing
   * is asked again in any case; whatever changes something is given back as an error with `sent`,
   * since only the caller knows whether it may be done twice.
   *
   * @throws {EtcdError}
   */
  call<Name extends keyof EtcdCalls>(
    name: Name,
    request: EtcdCalls[Name]["request"],
    options?: EtcdCallOptions,
  ): Promise<EtcdCalls[Name]["response"]>;
  /** Opens a stream to whichever endpoint answers. When it breaks, its user opens another. */
  open<Name extends keyof EtcdStreams>(
    name: Name,
    handler: EtcdStreamHandler<EtcdStreams[Name]["response"]>,
  ): EtcdStream<EtcdStreams[Name]["request"]>;
  /** Each endpoint, with what is known of it. */
  endpoints(): readonly EtcdEndpointView[];
  /** Asks each endpoint how it is: `endpoints` tells it then. One that is silent takes a second. */
  examine(): Promise<void>;
  /** Ends all streams and connections. Requests that wait fail with `CANCELLED`. */
  close(): void;
}

/** The codes of gRPC that etcd uses, and this client where nobody answers. */
export const ETCD_CODES = {
  /** Given up, or the client was closed. */
  CANCELLED: 1,
  /** Of a lease: etcd has no leader, or gave up waiting for it. */
  UNKNOWN: 2,
  /** The request makes no sense, or the password is wrong. */
  INVALID_ARGUMENT: 3,
  /** No answer in time. */
  DEADLINE_EXCEEDED: 4,
  /** No such lease. */
  NOT_FOUND: 5,
  /** The user may not do that. */
  PERMISSION_DENIED: 7,
  /** Too many requests, no space left, or an answer over the bounds. */
  RESOURCE_EXHAUSTED: 8,
  /** Such as a lease that there is already. */
  FAILED_PRECONDITION: 9,
  /** The revision is compacted, or has not been reached. */
  OUT_OF_RANGE: 11,
  /** The other side knows no such request: it is not etcd of version 3. */
  UNIMPLEMENTED: 12,
  /** What the other side said is not what etcd says. */
  INTERNAL: 13,
  /** Nobody answers, or etcd has no leader. */
  UNAVAILABLE: 14,
  /**
   * etcd does not take our user, password or certificate, or wants one; or we do not take its. A
   * token that has run out is renewed before anybody hears of it.
   */
  UNAUTHENTICATED: 16,
} as const;

/** A request that etcd refused, or that nobody answered. */
export class EtcdError extends Error {
  /** Its name, in stack traces. */
  override readonly name = "EtcdError";
  /** The status of gRPC: see {@linkcode ETCD_CODES}. */
  readonly code: number;
  /** Whether something may have been changed, or may yet be: never by a read. */
  readonly sent: boolean;
  /** The address of the endpoint that said it, or that did not answer. */
  readonly endpoint: string | undefined;
  /**
   * Bytes of an answer that was too large to be read: a caller that asked for many keys asks for
   * fewer.
   */
  readonly answerBytes: number | undefined;

  /**
   * Says why there is no answer, or none that helps.
   *
   * @param code the status of gRPC.
   * @param message what etcd said, word for word; or why there is no answer.
   * @param options `sent`: whether it may have been done; default: false.
   */
  constructor(
    code: number,
    message: string,
    options: {
      sent?: boolean;
      endpoint?: string | undefined;
      answerBytes?: number | undefined;
      cause?: unknown;
    } = {},
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.sent = options.sent ?? false;
    this.endpoint = options.endpoint;
    this.answerBytes = options.answerBytes;
  }
}
