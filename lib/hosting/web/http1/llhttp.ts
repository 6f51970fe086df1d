/** Deno's binding of llhttp, on which its `node:http` is built. It has the shape of Node.js's. */
import type { Buffer } from "node:buffer";
import process from "node:process";

/** What llhttp calls while it parses. */
export interface ParserCallbacks {
  onMessageBegin(): void;
  /** Gets trailers, and a head with many fields in parts. */
  onHeaders(fields: string[], target: string): void;
  /** Lacks what `onHeaders` got. Returns 1 if no body follows, whatever the head says; else 0. */
  onHeadersComplete(
    major: number,
    minor: number,
    fields: string[] | undefined,
    method: number | undefined,
    target: string | undefined,
    status: number | undefined,
    reason: string | undefined,
    isUpgrade: boolean,
    isKeepAlive: boolean,
  ): number;
  /** Gets a copy of the bytes. */
  onBody(bytes: Buffer): void;
  onMessageComplete(): void;
}

/** A strict parser. */
export interface Parser {
  /** Returns the number of bytes that it has parsed. */
  execute(input: Buffer): number | Error & { readonly code: string };
  /**
   * Ends a body that lasts until the connection closes. Within any other message it changes nothing
   * and returns -1, unless parsing has failed.
   */
  finish(): number;
  initialize(type: number, resource: undefined, headBytes: number): void;
}

interface Binding {
  readonly allMethods: readonly string[];
  readonly HTTPParser:
    & (new () => Parser & Record<number, unknown>)
    & Record<"REQUEST" | "RESPONSE" | `k${Capitalize<keyof ParserCallbacks>}`, number>;
}

// An older Deno has an empty binding, and must get as far as the proxy's check of its version.
const { HTTPParser, allMethods } = (process as unknown as { binding(name: string): Binding })
  .binding("http_parser");

/** The methods, by llhttp's numbers. */
export const METHOD_NAMES: readonly string[] = allMethods;

/** Makes a parser. `headBytes` limits the target or reason, names and values of each message. */
export function createParser(
  type: "REQUEST" | "RESPONSE",
  headBytes: number,
  callbacks: ParserCallbacks,
): Parser {
  const parser = new HTTPParser();
  parser.initialize(HTTPParser[type], undefined, headBytes);
  parser[HTTPParser.kOnMessageBegin] = callbacks.onMessageBegin;
  parser[HTTPParser.kOnHeaders] = callbacks.onHeaders;
  parser[HTTPParser.kOnHeadersComplete] = callbacks.onHeadersComplete;
  parser[HTTPParser.kOnBody] = callbacks.onBody;
  parser[HTTPParser.kOnMessageComplete] = callbacks.onMessageComplete;
  return parser;
}
