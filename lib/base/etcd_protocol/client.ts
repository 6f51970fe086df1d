import type { Millis } from "../core/mod.ts";
import type {
  EtcdAuthenticateRequest,
  EtcdAuthenticateResponse,
  EtcdBareResponse,
  EtcdCompactionRequest,
  EtcdDeleteRangeResponse,
  EtcdKeys,
  EtcdLeaseGrantRequest,
  EtcdLeaseRequest,
  EtcdLeaseResponse,
  EtcdLeaseTimeToLiveRequest,
  EtcdLeaseTimeToLiveResponse,
  EtcdPutRequest,
  EtcdRangeRequest,
  EtcdRangeResponse,
  EtcdStatusResponse,
  EtcdTxnRequest,
  EtcdTxnResponse,
  EtcdWatchRequest,
  EtcdWatchResponse,
} from "./messages.ts";

/** etcd's unary calls. */
export interface EtcdCalls {
  /** Reads keys. */
  range: { request: EtcdRangeRequest; response: EtcdRangeResponse };
  /** Writes a key. */
  put: { request: EtcdPutRequest; response: EtcdBareResponse };
  /** Deletes keys. */
  deleteRange: { request: EtcdKeys; response: EtcdDeleteRangeResponse };
  /** Runs conditional operations in one revision. */
  txn: { request: EtcdTxnRequest; response: EtcdTxnResponse };
  /** Discards old revisions. */
  compact: { request: EtcdCompactionRequest; response: EtcdBareResponse };
  /** Creates a lease. */
  leaseGrant: { request: EtcdLeaseGrantRequest; response: EtcdLeaseResponse };
  /** Ends a lease, and deletes its keys. */
  leaseRevoke: { request: EtcdLeaseRequest; response: EtcdBareResponse };
  /** Returns a lease's remaining time. */
  leaseTimeToLive: { request: EtcdLeaseTimeToLiveRequest; response: EtcdLeaseTimeToLiveResponse };
  /** Logs in. A client that has a user does this automatically. */
  authenticate: { request: EtcdAuthenticateRequest; response: EtcdAuthenticateResponse };
  /** Returns a member's status. */
  status: { request: Readonly<Record<string, never>>; response: EtcdStatusResponse };
}

/** etcd's bidirectional streams. */
export interface EtcdStreams {
  /** Changes of keys. */
  watch: { request: EtcdWatchRequest; response: EtcdWatchResponse };
  /** Renews leases: one response per request, in order. */
  leaseKeepAlive: { request: EtcdLeaseRequest; response: EtcdLeaseResponse };
}

/** Options of a call. */
export interface EtcdCallOptions {
  /** Cancels it with `CANCELLED`. */
  readonly signal?: AbortSignal | undefined;
  /** Milliseconds that one endpoint has to answer. Default: 2,000. */
  readonly timeoutMs?: Millis | undefined;
}

/** The callbacks of a stream. */
export interface EtcdStreamHandler<Response> {
  /** Receives a message. */
  onMessage(message: Response): void;
  /** The stream ended, with an error or normally. Never called after `close`, or within `open`. */
  onEnd(error: EtcdError | undefined): void;
}

/** An open stream. */
export interface EtcdStream<Request> {
  /** Sends a request, queueing it until the stream is open. Ignored once it has ended. */
  send(request: Request): void;
  /** Ends the stream, without further callbacks. */
  close(): void;
}

/** What is known of an endpoint. */
export interface EtcdEndpointView {
  /** Its address, as it was given. */
  readonly address: string;
  /**
   * - `answers`: it responded to the last request;
   * - `silent`: it timed out;
   * - `refused`: it refused the connection or the handshake;
   * - `untried`: it has not been contacted yet.
   */
  readonly state: "answers" | "silent" | "refused" | "untried";
  /** Its most recent error message. */
  readonly lastError?: string;
  /** Set while its name does not resolve. */
  readonly isUnresolved?: true;
  /** Its status at the last `examine`. */
  readonly member?: EtcdMemberView;
}

/** An etcd member's own status. */
export interface EtcdMemberView {
  /** Whether it is etcd's leader. */
  readonly isLeader: boolean;
  /** Its version. */
  readonly version: string;
  /** Cluster-wide problems: alarms such as `NOSPACE`, or the lack of a leader. */
  readonly alarms: readonly string[];
}

/** A client of one etcd cluster, with failover between its endpoints. */
export interface EtcdClient {
  /**
   * Sends a request. Reads fail over to the next endpoint on any outage, and writes only if they
   * were certainly not applied. Otherwise the error has `sent` set, since only the caller knows
   * whether a retry is safe.
   *
   * @throws {EtcdError}
   */
  call<Name extends keyof EtcdCalls>(
    name: Name,
    request: EtcdCalls[Name]["request"],
    options?: EtcdCallOptions,
  ): Promise<EtcdCalls[Name]["response"]>;
  /** Opens a stream to any responding endpoint. If it breaks, the caller opens another. */
  open<Name extends keyof EtcdStreams>(
    name: Name,
    handler: EtcdStreamHandler<EtcdStreams[Name]["response"]>,
  ): EtcdStream<EtcdStreams[Name]["request"]>;
  /** Each endpoint, with what is known of it. */
  endpoints(): readonly EtcdEndpointView[];
  /** Fetches each endpoint's status for `endpoints`. An unresponsive one takes a second. */
  examine(): Promise<void>;
  /** Ends all streams and connections. Requests that wait fail with `CANCELLED`. */
  close(): void;
}

/** The gRPC status codes that etcd and this client use. */
export const ETCD_CODES = {
  /** Aborted, or the client was closed. */
  CANCELLED: 1,
  /** For lease calls: etcd has no leader, or timed out waiting for it. */
  UNKNOWN: 2,
  /** An invalid request, or a wrong password. */
  INVALID_ARGUMENT: 3,
  /** No answer in time. */
  DEADLINE_EXCEEDED: 4,
  /** No such lease. */
  NOT_FOUND: 5,
  /** The user may not do that. */
  PERMISSION_DENIED: 7,
  /** Too many requests, no space left, or an oversized response. */
  RESOURCE_EXHAUSTED: 8,
  /** For example, the lease already exists. */
  FAILED_PRECONDITION: 9,
  /** The revision is compacted, or has not been reached. */
  OUT_OF_RANGE: 11,
  /** An unknown method: the server is not etcd v3. */
  UNIMPLEMENTED: 12,
  /** An invalid response. */
  INTERNAL: 13,
  /** No endpoint responds, or etcd has no leader. */
  UNAVAILABLE: 14,
  /**
   * Our credentials are missing or rejected, or we reject etcd's certificate. Expired tokens are
   * renewed automatically.
   */
  UNAUTHENTICATED: 16,
} as const;

/** A request that etcd refused or did not answer. */
export class EtcdError extends Error {
  /** Its name, in stack traces. */
  override readonly name = "EtcdError";
  /** The gRPC status: see {@linkcode ETCD_CODES}. */
  readonly code: number;
  /** Whether the request was or may yet be applied. Always false for reads. */
  readonly sent: boolean;
  /** The endpoint that failed. */
  readonly endpoint: string | undefined;
  /** The size of an oversized response, so that the caller can request fewer keys. */
  readonly answerBytes: number | undefined;

  /** Takes a gRPC status, and etcd's own message if there is one. `sent` defaults to false. */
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
