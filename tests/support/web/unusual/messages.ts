/** Turns the table's messages into HTTP/2 frames, and what arrives into comparable text. */
import { Buffer } from "node:buffer";
import { HpackDecoder } from "../../../../lib/hosting/web/http2/hpack_decoder.ts";
import { FRAME, frame } from "../http2_peers.ts";
import { type Message, valuesOf } from "../wire/canonical.ts";
import { FrameSplitter } from "../http2/frame_splitter.ts";

/** The fields that a proxy, or a version of HTTP, adds and removes as it likes. */
const OWN_FIELD =
  /^(?:x-forwarded-\w+|x-case|via|server|date|connection|content-length|content-type|transfer-encoding|te|trailer):/;
const FRAME_BYTES = 16_384;
const END_STREAM = 1;
const END_HEADERS = 4;

/** Splits a message of the table, which may begin with informational responses. */
export function parse(text: string): Message[] {
  const headEnd = text.indexOf("\r\n\r\n");
  const [line = "", ...fields] = text.slice(0, headEnd).split("\r\n");
  const rest = text.slice(headEnd + 4);
  const message: Message = { line, fields, body: rest, trailers: [], isComplete: true };
  if (/^HTTP\/1.1 1\d\d /i.test(line) && rest !== "") {
    return [{ ...message, body: "" }, ...parse(rest)];
  }
  if (valuesOf(message, "transfer-encoding").length === 0) return [message];
  const [, body = "", trailers = ""] = /^(?:\w+\r\n(\w+)\r\n)?0\r\n(.*)$/s.exec(rest) ?? [];
  return [{ ...message, body, trailers: trailers.split("\r\n").filter(Boolean) }];
}

/** What must be the same on each path: not the version, the reason phrase or the proxy's fields. */
export function describe(messages: readonly Message[]): string {
  const nameOf = (field: string) => field.slice(0, field.indexOf(":")).toLowerCase();
  const normalized = (fields: readonly string[]) =>
    fields.map((field) => nameOf(field) + field.slice(field.indexOf(":")))
      .map((field) => field.replace(/^(host: 127\.0\.0\.1):\d+$/, "$1"))
      .toSorted((a, b) => nameOf(a).localeCompare(nameOf(b)));
  return messages.filter((message) => statusOf(message) !== 100).flatMap((message) => [
    statusOf(message) ?? message.line.replace(/ HTTP\/1.1$/, ""),
    ...normalized(message.fields).filter((field) => !OWN_FIELD.test(field)),
    `body ${message.body}`,
    ...normalized(message.trailers),
    ...message.isComplete ? [] : ["incomplete"],
  ]).join(" | ");
}

/** A response's status. A request has none. */
export function statusOf({ line }: Message): number | undefined {
  return line.startsWith("HTTP/") ? Number(line.split(" ")[1]) : undefined;
}

/** A message of the table as frames. Unless `isVerbatim`, its names are put in lower case. */
export function framesOf(text: string, stream: number, isVerbatim: boolean): Buffer {
  const messages = parse(text);
  const pairOf = (field: string) => {
    const [name = "", value = ""] = field.split(/: (.*)/s);
    return [isVerbatim ? name : name.toLowerCase(), value];
  };
  return Buffer.concat(messages.flatMap((message) => {
    const { line, body, trailers } = message;
    const [, method, path] = /^(\S+) (.*) HTTP\/1.1$/.exec(line) ?? [];
    const fields = message.fields.filter((field) => !/^(?:Host|Transfer-Encoding):/.test(field));
    const pseudo = method === undefined || path === undefined
      ? [":status", line.split(" ")[1] as string]
      : [":method", method, ":scheme", "https", ":path", path]
        .concat(":authority", valuesOf(message, "host")[0] as string);
    const isEnd = message === messages.at(-1) && body === "";
    return [
      ...headerFrames(stream, [...pseudo, ...fields.flatMap(pairOf)], isEnd),
      ...body === "" ? [] : [frame(FRAME.data, trailers.length > 0 ? 0 : END_STREAM, stream, body)],
      ...trailers.length > 0 ? headerFrames(stream, trailers.flatMap(pairOf), true) : [],
    ];
  }));
}

function headerFrames(stream: number, fields: readonly string[], isEnd: boolean): Buffer[] {
  const block = fields.map((text, at) => (at % 2 === 0 ? "\0" : "") + lengthOf(text) + text).join(
    "",
  );
  const frames: Buffer[] = [];
  for (let at = 0; at < block.length; at += FRAME_BYTES) {
    const type = at === 0 ? FRAME.headers : FRAME.continuation;
    const flags = (at === 0 && isEnd ? END_STREAM : 0) |
      (at + FRAME_BYTES >= block.length ? END_HEADERS : 0);
    frames.push(frame(type, flags, stream, block.slice(at, at + FRAME_BYTES)));
  }
  return frames;
}

/** The length of a string in HPACK (RFC 7541, 5.1). */
function lengthOf({ length }: string): string {
  if (length < 127) return String.fromCharCode(length);
  const bytes = [127];
  let rest = length - 127;
  for (; rest >= 128; rest >>= 7) bytes.push(rest & 127 | 128);
  return String.fromCharCode(...bytes, rest);
}

/** Collects the messages that arrive on an HTTP/2 connection, in the form of HTTP/1. */
export class StreamReader {
  readonly #splitter = new FrameSplitter();
  readonly #decoder = new HpackDecoder(Infinity, Infinity);
  readonly #streams = new Map<number, Message[]>();
  readonly #send: (bytes: Buffer) => void;
  readonly #onEnd: (stream: number, messages: Message[]) => void;
  readonly #block: Buffer[] = [];
  #isEnding = false;

  /** `onEnd` is called when a stream ends or is reset. */
  constructor(send: (bytes: Buffer) => void, onEnd: (stream: number, messages: Message[]) => void) {
    this.#send = send;
    this.#onEnd = onEnd;
  }

  read(bytes: Buffer): void {
    for (const { type, flags, stream, payload } of this.#splitter.split(bytes)) {
      const messages = this.#streams.get(stream) ?? [];
      this.#streams.set(stream, messages);
      if (type === FRAME.settings && flags === 0) this.#send(frame(FRAME.settings, 1, 0));
      if (type === FRAME.reset) this.#onEnd(stream, messages);
      if (type === FRAME.data || type === FRAME.headers) this.#isEnding = (flags & END_STREAM) > 0;
      if (type === FRAME.data) (messages.at(-1) as Message).body += payload.toString("latin1");
      else if (type === FRAME.headers || type === FRAME.continuation) {
        this.#block.push(payload);
        if ((flags & END_HEADERS) === 0) continue;
        this.#addBlock(messages);
      } else continue;
      if (!this.#isEnding) continue;
      (messages.at(-1) as Message).isComplete = true;
      this.#onEnd(stream, messages);
    }
  }

  #addBlock(messages: Message[]): void {
    const block = Buffer.concat(this.#block.splice(0));
    const all = this.#decoder.decode(block, 0, block.length) as string[];
    const valueOf = (name: string) => all.includes(name) ? all[all.indexOf(name) + 1] : undefined;
    const fields = all.flatMap((name, at) => at % 2 === 0 ? `${name}: ${all[at + 1]}` : [])
      .map((field) => field.replace(/^:authority/, "host")).filter((field) => field[0] !== ":");
    if (all[0]?.[0] !== ":") return void (messages.at(-1)?.trailers.push(...fields));
    const status = valueOf(":status");
    const line = status ? `HTTP/1.1 ${status}` : `${valueOf(":method")} ${valueOf(":path")}`;
    messages.push({ line, fields, body: "", trailers: [], isComplete: Number(status) < 200 });
  }
}
