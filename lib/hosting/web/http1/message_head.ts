/** Reads the head of a message, and decides where its body ends (RFC 9112, sections 3, 4 and 6). */
import { type BlockContext, readFieldBlock, type Tidiness } from "./field_block.ts";

const REQUEST_LINE = /^([\w!#$%&'*+.^`|~-]+) +([!-~\x80-\xff]+) +HTTP\/(\d\.\d)\r?\n$/;
const STATUS_LINE = /^HTTP\/(\d\.\d) +([1-9]\d\d)(?: (.*?))?\r?\n$/s;
const VALID_REASON = /^[\t -~\x80-\xff]*$/;
const LENGTH = /^0*\d{1,15}$/;
const CLOSE = /(?:^|,)[ \t]*close[ \t]*(?:,|$)/i;
const KEEP_ALIVE = /(?:^|,)[ \t]*keep-alive[ \t]*(?:,|$)/i;
const UPGRADE = /(?:^|,)[ \t]*upgrade[ \t]*(?:,|$)/i;

/** The first line of a request or a response. */
export interface StartLine extends BlockContext {
  /** Such as `1.1`. */
  readonly version: string;
  /** Empty in a response. */
  readonly method: string;
  /** Empty in a response. */
  readonly target: string;
  /** 0 in a request. */
  readonly status: number;
  /** Empty in a request. */
  readonly reason: string;
}

/** The first line and the headers of a request or a response. */
export interface Http1Head extends Omit<StartLine, keyof BlockContext> {
  /** The event's type. */
  readonly type: "head";
  /** In their order and spelling. At most one of them states the body's length or framing. */
  readonly fields: string[];
  /** How well it follows the grammar. An `ambiguous` request is an error, and yields no head. */
  readonly tidiness: Tidiness;
  /** The length of the body, which is infinite if it lasts until the connection closes. */
  readonly bodyBytes: number | "chunked";
  /** Whether it asks for another protocol, or agrees to it. */
  readonly isUpgrade: boolean;
  /** Whether another message may follow this one. None follows an untidy one. */
  readonly isKeepAlive: boolean;
}

/** What the fields say about the connection. */
interface Declarations {
  length: string | undefined;
  isChunked: boolean;
  /** The indexes of the `Content-Length` fields, which all have that value. */
  readonly lengthFields: number[];
  connection: string;
  hasUpgrade: boolean;
}

/** Reads a first line with its ending. Returns `undefined` if it is invalid. */
export function readStartLine(line: string, isRequest: boolean): StartLine | undefined {
  const parts = (isRequest ? REQUEST_LINE : STATUS_LINE).exec(line);
  if (parts === null) return undefined;
  const version = parts[isRequest ? 3 : 1] as string;
  return {
    isRequest,
    usesBareLineFeeds: line[line.length - 2] !== "\r",
    // A later minor version is compatible with ours (RFC 9110, 2.5).
    version: version[0] === "1" && version !== "1.0" ? "1.1" : version,
    method: isRequest ? parts[1] as string : "",
    target: isRequest ? parts[2] as string : "",
    status: isRequest ? 0 : Number(parts[2]),
    reason: isRequest ? "" : parts[3] ?? "",
  };
}

/**
 * Reads the lines after the first. Returns a reason if the message is invalid.
 *
 * @param isForHead whether it is the response to a HEAD.
 */
export function readHead(start: StartLine, lines: string, isForHead: boolean): Http1Head | string {
  const block = readFieldBlock(lines, start);
  if (typeof block === "string") return block;
  const declared = declarationsOf(block.fields);
  if (typeof declared === "string") return declared;
  const { isRequest, version, status } = start;
  const { length, isChunked, lengthFields, connection } = declared;

  const hasValidReason = VALID_REASON.test(start.reason);
  const isAmbiguous = block.tidiness === "ambiguous" || !hasValidReason ||
    hasAmbiguousLength(start, declared);
  if (isAmbiguous && isRequest) return "an ambiguous request";
  const isTidy = !isAmbiguous && block.tidiness === "tidy" && !start.usesBareLineFeeds &&
    lengthFields.length < 2;

  const hasNoBody = !isRequest && (isForHead || status < 200 || status === 204 || status === 304);
  const undeclaredBytes = isRequest ? 0 : Infinity;
  const bodyBytes = hasNoBody ? 0 : isChunked ? "chunked" : Number(length ?? undeclaredBytes);
  const wantsKeepAlive = !CLOSE.test(connection) &&
    (version === "1.1" || KEEP_ALIVE.test(connection));
  return {
    type: "head",
    version,
    method: start.method,
    target: start.target,
    status,
    reason: hasValidReason ? start.reason : "",
    // Chunks take precedence over a length (6.3).
    fields: isTidy ? block.fields : without(block.fields, lengthFields.slice(isChunked ? 0 : 1)),
    tidiness: isTidy ? "tidy" : isAmbiguous ? "ambiguous" : "untidy",
    bodyBytes,
    isUpgrade: declared.hasUpgrade && (isRequest || status === 101) && UPGRADE.test(connection),
    isKeepAlive: isTidy && wantsKeepAlive && bodyBytes !== Infinity,
  };
}

function declarationsOf(fields: readonly string[]): Declarations | string {
  const declared: Declarations = {
    length: undefined,
    isChunked: false,
    lengthFields: [],
    connection: "",
    hasUpgrade: false,
  };
  for (let at = 0; at < fields.length; at += 2) {
    const name = fields[at] as string;
    const value = fields[at + 1] as string;
    if (isNamed(name, "content-length")) {
      if (!LENGTH.test(value)) return "invalid Content-Length";
      if (value !== (declared.length ??= value)) return "conflicting Content-Length";
      declared.lengthFields.push(at);
    } else if (isNamed(name, "transfer-encoding")) {
      if (declared.isChunked || !isNamed(value, "chunked")) return "unsupported Transfer-Encoding";
      declared.isChunked = true;
    } else if (isNamed(name, "connection")) {
      declared.connection = declared.connection === "" ? value : `${declared.connection},${value}`;
    } else if (isNamed(name, "upgrade")) declared.hasUpgrade ||= value !== "";
  }
  return declared;
}

/** Whether it declares a body in two ways, or in a way that its version or status rules out. */
function hasAmbiguousLength(start: StartLine, { length, isChunked }: Declarations): boolean {
  const forbidsBody = !start.isRequest && (start.status < 200 || start.status === 204);
  if (forbidsBody) return isChunked || Number(length) > 0;
  return isChunked && (length !== undefined || start.version !== "1.1");
}

function isNamed(name: string, lowerCase: string): boolean {
  return name.length === lowerCase.length && name.toLowerCase() === lowerCase;
}

/** The fields without those whose names stand at these indexes. */
function without(fields: readonly string[], indexes: readonly number[]): string[] {
  const dropped = new Set(indexes);
  return fields.filter((_, at) => !dropped.has(at - at % 2));
}
