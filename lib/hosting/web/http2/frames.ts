/** What a client sends before its first frame (RFC 9113, 3.4). */
export const PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/** The bytes before a frame's payload. */
export const HEAD_BYTES = 9;
/** The largest payload that every peer accepts. We neither send nor allow more. */
export const PAYLOAD_BYTES = 16_384;
/** Every flow-control window, until the peer changes it. */
export const DEFAULT_WINDOW_BYTES = 65_535;
/** The largest stream ID or window, and the mask that clears their reserved bit. */
export const MAX_31_BITS = 0x7fff_ffff;

/** Frame types (section 6). */
export const FRAME = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

/** Frame flags. Their meaning depends on the type. */
export const FLAG = { ack: 1, endStream: 1, endHeaders: 4, padded: 8, priority: 0x20 } as const;

/** The IDs of settings (section 6.5.2). */
export const SETTING = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;

/** The codes of RST_STREAM and GOAWAY that we use (RFC 9113, section 7). */
export const ERROR_CODES = {
  noError: 0,
  protocolError: 1,
  internalError: 2,
  flowControlError: 3,
  streamClosed: 5,
  frameSizeError: 6,
  refusedStream: 7,
  cancel: 8,
  compressionError: 9,
  enhanceYourCalm: 11,
} as const;

/** The fields before a frame's payload. */
export interface FrameHead {
  length: number;
  type: number;
  flags: number;
  stream: number;
}

/** Input that ends the connection. `Receiver` catches it, and sends its message in GOAWAY. */
export class ConnectionError extends Error {
  readonly code: number;

  constructor(code: keyof typeof ERROR_CODES, message: string) {
    super(message);
    this.code = ERROR_CODES[code];
  }
}

/** Throws a `ConnectionError` if a frame is invalid in every state of the connection. */
export function checkFrameHead(head: FrameHead): void {
  if (head.length > PAYLOAD_BYTES || !hasValidLength(head)) {
    throw new ConnectionError("frameSizeError", `Wrong length for frame type ${head.type}`);
  }
  const { type, stream } = head;
  if (type === FRAME.windowUpdate || type > FRAME.continuation) return;
  const isForConnection = type === FRAME.settings || type === FRAME.ping || type === FRAME.goAway;
  if (isForConnection !== (stream === 0)) {
    throw new ConnectionError("protocolError", `Wrong stream for frame type ${type}`);
  }
}

function hasValidLength({ type, flags, length }: FrameHead): boolean {
  switch (type) {
    case FRAME.data:
    case FRAME.headers:
      return length > 0 || !(flags & FLAG.padded);
    case FRAME.priority:
      return length === 5;
    case FRAME.reset:
    case FRAME.windowUpdate:
      return length === 4;
    case FRAME.settings:
      return flags & FLAG.ack ? length === 0 : length % 6 === 0;
    case FRAME.ping:
      return length === 8;
    case FRAME.goAway:
      return length >= 8;
    default:
      return true;
  }
}
