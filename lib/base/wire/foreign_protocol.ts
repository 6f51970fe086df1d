/** A foreign protocol, recognized from the first bytes of a connection. */
export interface ForeignProtocol {
  /** Its common name. */
  readonly name: string;
  /** The error text for a peer that sent it to a node. */
  readonly complaint: string;
  /** A refusal in that protocol. Without one, the peer gets our `error` message. */
  readonly answer?: Uint8Array;
}

/** Bytes used to recognize a protocol: those of a frame's length prefix. */
const KNOWN_BY_BYTES = 4;
/** How the usual methods of HTTP begin, HTTP/2's preface among them. */
const HTTP_METHODS = /^(GET |PUT |PRI |POST|HEAD|DELE|OPTI|PATC|CONN|TRAC|PROP|PURG)/;
/** A request with any other method, possibly after empty lines (RFC 9112, 2.2 and 3). */
const HTTP_REQUEST = /^[\r\n]*[A-Z][A-Z-]* +(?:[/*]|[a-z]+:\/\/)/;
/** A possible start of such a request. */
const HTTP_BEGUN = /^[\r\n]*(?:[A-Z][A-Z-]* *[a-z]*:?\/?)?$/;
/** Bytes to wait for at most: the longest registered method has 17 letters. */
const HTTP_KNOWN_BY_BYTES = 64;
const TLS_ALERT = 0x15;
const TLS_HANDSHAKE = 0x16;
const TLS_MAJOR = 0x03;
/** A fatal alert of TLS 1.0, which every version reads: `handshake_failure`. */
const TLS_REFUSAL = Uint8Array.of(TLS_ALERT, TLS_MAJOR, 0x01, 0, 2, 2, 40);
/** The type of the frame that an HTTP/2 server begins with. */
const HTTP2_SETTINGS = 4;
const HTTP2_HEADER_BYTES = 9;

/** The first bytes of other servers' greetings and error responses. */
const GREETINGS: readonly [begins: RegExp, name: string][] = [
  [/^HTTP/, "HTTP"],
  // Some servers answer a malformed request as HTTP/0.9 did: with a page alone.
  [/^<[!h?]/i, "HTTP"],
  [/^SSH-/, "SSH"],
  [/^[2-5]\d\d[ -]/, "SMTP or FTP"],
  [/^\+OK/, "POP3"],
  [/^\* [A-Z]/, "IMAP"],
  [/^[-+][A-Z]{2}/, "Redis"],
  [/^INFO/, "NATS"],
  [/^RFB /, "VNC"],
  [/^AMQP/, "AMQP"],
  [/^@RSY/, "rsync"],
  [/^ERRO/, "memcached"],
];

/**
 * Whether more bytes could reveal an HTTP request, which deserves an HTTP response.
 *
 * @param bytes the start of a connection: at least four bytes, and not a valid frame.
 */
export function mayBecomeHttp(bytes: Uint8Array): boolean {
  if (bytes.length >= HTTP_KNOWN_BY_BYTES) return false;
  const text = asciiOf(bytes);
  if (HTTP_METHODS.test(text) || GREETINGS.some(([begins]) => begins.test(text))) return false;
  return HTTP_BEGUN.test(text);
}

/**
 * Identifies the protocol of a connection whose first bytes would be an oversized frame length.
 *
 * @param bytes all bytes received so far: at least four.
 * @param statusPage the URL of the node's web console, if it has one.
 */
export function foreignProtocol(bytes: Uint8Array, statusPage?: string): ForeignProtocol {
  const text = asciiOf(bytes).slice(0, KNOWN_BY_BYTES);
  if (HTTP_METHODS.test(text) || HTTP_REQUEST.test(asciiOf(bytes))) {
    const complaint = "This is HTTP, and this port speaks JSON frames";
    const answer = httpRefusal(/^[\r\n]*HEAD/.test(asciiOf(bytes)), statusPage);
    return { name: "HTTP", complaint, answer };
  }
  const [first, second, third, fourth, fifth] = bytes;
  if (second === TLS_MAJOR && (first === TLS_HANDSHAKE || first === TLS_ALERT)) {
    const complaint = "This is a TLS hello, and this port speaks plain frames";
    return first === TLS_ALERT
      ? { name: "TLS", complaint }
      : { name: "TLS", complaint, answer: TLS_REFUSAL };
  }
  const named = GREETINGS.find(([begins]) => begins.test(text))?.[1];
  // Both start with a small length. MySQL's greeting continues with its version or an error.
  const isShort = third === 0 && fourth === 0 && second === 0;
  const isMySql = isShort && (fifth === 0x0a || fifth === 0xff);
  const isPostgres = isShort && text.startsWith("E");
  const name = named ?? (isMySql ? "MySQL" : isPostgres ? "PostgreSQL" : "another protocol");
  // Only printable characters and white space: probably a person typing.
  const isTyped = /^[\t-\r -~]*$/.test(text);
  const complaint = isTyped
    ? 'This is text, and this port speaks JSON frames; to type, begin with {"type":"members"}'
    : "";
  return { name, complaint };
}

/** Whether a connection starts with HTTP/2's SETTINGS frame, which has a valid length for us. */
export function isHttp2Settings(bytes: Uint8Array): boolean {
  return bytes.length >= HTTP2_HEADER_BYTES && bytes[3] === HTTP2_SETTINGS &&
    bytes.subarray(4, HTTP2_HEADER_BYTES).every((byte) => byte === 0);
}

/** Decodes the first bytes as Latin-1. */
function asciiOf(bytes: Uint8Array): string {
  return String.fromCharCode(...bytes.subarray(0, HTTP_KNOWN_BY_BYTES));
}

/** An answer that browsers, `curl` and load balancers show or log. */
function httpRefusal(isHead: boolean, statusPage: string | undefined): Uint8Array {
  const page = statusPage === undefined
    ? "For a page about this node, start it with --http 8080\n"
    : `The page about this node is ${statusPage}, on its own machine\n`;
  const body = "This port speaks Muster's own protocol, JSON frames, and not HTTP.\n" + page +
    "To ask this node: muster members --clusterip HOST:PORT\n" +
    'Without a program: nc HOST PORT, and type {"type":"members"}\n';
  const head = [
    "HTTP/1.1 400 Bad Request",
    "Content-Type: text/plain; charset=utf-8",
    `Content-Length: ${body.length}`,
    "Connection: close",
    "",
    "",
  ].join("\r\n");
  return new TextEncoder().encode(isHead ? head : head + body);
}
