/** The form of the table of unusual messages, which the quick tests and the proof both play. */

/** Why the proxy differs from some version of Caddy. */
export type Difference =
  | "ambiguous" // Refused: a load balancer might find another end for the message.
  | "host" // Refused: the host decides the program, and so its access control.
  | "target" // Refused: servers disagree about its host or path.
  | "invalid HTTP/2" // Refused: no client sends it.
  | "too large" // Refused: each connection could hold that much memory.
  | "unchanged" // Passed on as it is: a signed URL must not change.
  | "repaired" // Its meaning is clear.
  | "hop-by-hop" // Dropped: the header belongs to one connection.
  | "informational" // Dropped: some HTTP/1 clients, such as Python's, take it for the response.
  | "tunnel" // Not opened: it would bypass access control.
  | "differs by version" // Workers should not depend on the client's version of HTTP.
  | "older Caddy";

/** A request or a response. In HTTP/2, its lines become fields, and its chunks DATA frames. */
export interface Case {
  /** The bytes, in the syntax of HTTP/1. */
  readonly sent: string;
  /** What the other side gets, or the status of the proxy's refusal. By default, `sent`. */
  readonly seen?: string | number;
  /** What an HTTP/1 client gets instead. */
  readonly seenInHttp1?: string;
  /** The one version in which it can be sent. */
  readonly only?: "HTTP/1" | "HTTP/2";
  readonly caddy?: Difference;
}

/** A worker's response. */
export interface ResponseCase extends Case {
  /** The request that it answers. By default, a plain GET. */
  readonly request?: string;
  /** Whether the worker then closes its connection. */
  readonly closes?: true;
  /** Whether an HTTP/1 worker must get no further request on that connection. */
  readonly isLast?: true;
}

export const CHUNKED = "Transfer-Encoding: chunked";
export const CHUNKS = "2\r\nok\r\n0\r\n\r\n";

/** A head with these lines. */
export function lines(...all: string[]): string {
  return `${all.join("\r\n")}\r\n\r\n`;
}

/** A response with the body `ok`, and these further lines. */
export function ok(...more: string[]): string {
  return `${lines("HTTP/1.1 200 OK", ...more, "Content-Length: 2")}ok`;
}

/** Marks cases that only one version of HTTP can express. */
export function onlyIn<Row extends Case>(only: "HTTP/1" | "HTTP/2", rows: Row[]): Row[] {
  return rows.map((row) => ({ ...row, only }));
}
