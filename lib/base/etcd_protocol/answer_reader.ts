import { ETCD_CODES, EtcdError } from "./client.ts";
import { ETCD_ANSWER_BYTES, ETCD_REASON_CHARACTERS } from "./limits.ts";

/** gRPC's message prefix: a compression flag and the length. */
const HEADER_BYTES = 5;

/** Splits an HTTP/2 stream into gRPC messages, buffering at most one. */
export class AnswerReader {
  readonly #onMessage: (message: Uint8Array) => void;
  readonly #maxBytes: number;
  #parts: Uint8Array[] = [];
  #bytes = 0;

  /** Passes each message of up to `maxBytes` to `onMessage`, which may throw. */
  constructor(onMessage: (message: Uint8Array) => void, maxBytes: number = ETCD_ANSWER_BYTES) {
    this.#maxBytes = maxBytes;
    this.#onMessage = onMessage;
  }

  /** Whether a message is incomplete. */
  get isCutOff(): boolean {
    return this.#bytes > 0;
  }

  /** Adds received bytes. Throws an `EtcdError` for an oversized or malformed message. */
  push(buffer: Uint8Array): void {
    // Callers must not get a `Buffer`, some of whose methods behave differently.
    const chunk = new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.length);
    this.#parts.push(chunk);
    this.#bytes += chunk.length;
    while (this.#bytes >= HEADER_BYTES) {
      const [first = chunk] = this.#parts;
      const start = first.length < HEADER_BYTES ? this.#joined() : first;
      const size = HEADER_BYTES + sizeOf(start, this.#maxBytes);
      if (this.#bytes < size) return;
      const all = start.length < size ? this.#joined() : start;
      const rest = this.#bytes - size;
      this.#parts = rest > 0 ? [this.#joined().subarray(size)] : [];
      this.#bytes = rest;
      this.#onMessage(all.subarray(HEADER_BYTES, size));
    }
  }

  #joined(): Uint8Array {
    if (this.#parts.length === 1) return this.#parts[0] as Uint8Array;
    const joined = new Uint8Array(this.#bytes);
    let at = 0;
    for (const part of this.#parts) {
      joined.set(part, at);
      at += part.length;
    }
    this.#parts = [joined];
    return joined;
  }
}

function sizeOf(bytes: Uint8Array, maxBytes: number): number {
  if (bytes[0] !== 0) throw notEtcd("unexpected compressed message");
  const size = new DataView(bytes.buffer, bytes.byteOffset).getUint32(1);
  if (size <= maxBytes) return size;
  const text = `the answer has ${size} bytes, more than ${maxBytes}`;
  throw new EtcdError(ETCD_CODES.RESOURCE_EXHAUSTED, text, { answerBytes: size });
}

/** The error for an invalid response. */
export function notEtcd(what: string, cause?: unknown): EtcdError {
  return new EtcdError(ETCD_CODES.INTERNAL, `invalid response from etcd: ${what}`, { cause });
}

/** Authentication failures that etcd reports with misleading status codes. */
const UNKNOWN_USER: ReadonlySet<string> = new Set([
  "etcdserver: authentication failed, invalid user ID or password",
  "etcdserver: revision of auth store is old",
  "etcdserver: user name is empty",
]);

/**
 * Whether a member turned a request away that another member can serve. The code is `UNAVAILABLE`
 * up to etcd 3.5, and `FAILED_PRECONDITION` from 3.6.
 */
export function isWrongMember(reason: string): boolean {
  return /^etcdserver: (?:rpc not supported for learner|not capable)$/.test(reason);
}

/** The error in a response's gRPC status, if any, from its headers or trailers. */
export function statusOf(headers: Readonly<Record<string, unknown>>): EtcdError | undefined {
  const code = Number(headers["grpc-status"] ?? NaN);
  if (code === 0) return undefined;
  if (!Number.isSafeInteger(code)) return notEtcd("it ends without a status");
  const reason = reasonOf(String(headers["grpc-message"] ?? `status ${code}`));
  if (isWrongMember(reason)) return new EtcdError(ETCD_CODES.UNAVAILABLE, reason);
  return new EtcdError(UNKNOWN_USER.has(reason) ? ETCD_CODES.UNAUTHENTICATED : code, reason);
}

/** gRPC percent-encodes status messages. */
function reasonOf(text: string): string {
  const short = text.slice(0, ETCD_REASON_CHARACTERS);
  try {
    return decodeURIComponent(short);
  } catch {
    return short;
  }
}
