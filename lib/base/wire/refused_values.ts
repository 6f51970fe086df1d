import {
  endOfString,
  isInteger,
  mayHaveInexactNumber,
  type Message,
  MESSAGE_DEPTH,
  numberFault,
} from "../core/mod.ts";
import {
  CLOSING_BRACE,
  CLOSING_BRACKET,
  OPENING_BRACE,
  OPENING_BRACKET,
  QUOTE,
} from "./json_text.ts";
import { BATCH_MESSAGES } from "./limits.ts";

/** Characters scanned between two pauses: a few milliseconds at worst. */
const STEP_CHARACTERS = 16_384;
const MINUS = 0x2d;
const ZERO = 0x30;
const NINE = 0x39;
const NUMBER = /[-+.\deE]+/y;
/** The two fields that are needed to answer a message. */
const ENVELOPE_FIELD = /"type"\s*:\s*"([\w-]{1,64})"|"id"\s*:\s*(\d{1,16})\s*[,}]/y;
/** The key `__proto__`, with any of its letters escaped. */
const PROTOTYPE_KEY =
  /"(?:_|\\u005[fF]){2}(?:p|\\u0070)(?:r|\\u0072)(?:o|\\u006[fF])(?:t|\\u0074)(?:o|\\u006[fF])(?:_|\\u005[fF]){2}"\s*:/y;

/** Stands in for a request with a value that cannot be accepted. The router answers it. */
export class RefusedRequest implements Message {
  /** No field of the request is kept besides `type` and `id`. */
  [field: string]: unknown;
  /** The type of the request. */
  readonly type: string;
  /** The id of the request. */
  readonly id: number;
  /** The error message for its sender. */
  readonly reason: string;

  /** Keeps what the answer needs. */
  constructor(type: string, id: number, reason: string) {
    this.type = type;
    this.id = id;
    this.reason = reason;
  }
}

/** A frame from which the refused messages were cut. */
export interface ScreenedFrame {
  /** The frame's JSON, with a placeholder for each refused message. */
  readonly text: string;
  /** What to deliver instead of each placeholder, by its position in the batch. */
  readonly refused: ReadonlyMap<number, Message>;
}

/**
 * Cuts out the messages that have an inexact number, a `__proto__` key or too deep nesting, so that
 * each fails alone. A message without an `id` cannot be answered, and is left to the parser.
 *
 * It yields now and then, so that a large frame does not block the event loop.
 */
export function* screenFrame(text: string, isBatch: boolean): Generator<void, ScreenedFrame> {
  const refused = new Map<number, Message>();
  let kept = "";
  let keptUntil = 0;
  let start = text.indexOf("{");
  for (let index = 0; start >= 0 && index < (isBatch ? BATCH_MESSAGES : 1); index++) {
    const { end, standIn } = yield* screenMessage(text, start);
    if (standIn !== undefined) {
      refused.set(index, standIn);
      kept += `${text.slice(keptUntil, start)}{"type":"refused"}`;
      keptUntil = end;
    }
    start = text.indexOf("{", end);
  }
  return { text: kept + text.slice(keptUntil), refused };
}

function* screenMessage(
  text: string,
  start: number,
): Generator<void, { end: number; standIn?: Message | undefined }> {
  let type: string | undefined;
  let id: string | undefined;
  let fault: string | undefined;
  let depth = 0;
  let pauseAt = start + STEP_CHARACTERS;
  for (let at = start; at < text.length; at++) {
    if (at >= pauseAt) {
      pauseAt = at + STEP_CHARACTERS;
      yield;
    }
    const sign = text.charCodeAt(at);
    if (sign === QUOTE) {
      const field = depth === 1 ? matchAt(ENVELOPE_FIELD, text, at) : null;
      type = field?.[1] ?? type;
      id = field?.[2] ?? id;
      if (matchAt(PROTOTYPE_KEY, text, at)) fault ??= 'A key named "__proto__" is not allowed';
      at = endOfString(text, at);
    } else if (sign === OPENING_BRACE || sign === OPENING_BRACKET) {
      if (++depth > MESSAGE_DEPTH) {
        fault ??= `The message is nested deeper than ${MESSAGE_DEPTH} levels`;
      }
    } else if (sign === CLOSING_BRACE || sign === CLOSING_BRACKET) {
      if (--depth === 0) return { end: at + 1, standIn: standInFor(type, Number(id), fault) };
    } else if (sign === MINUS || (sign >= ZERO && sign <= NINE)) {
      const [token] = matchAt(NUMBER, text, at) as RegExpExecArray;
      if (mayHaveInexactNumber(token)) fault ??= numberFault(token);
      at += token.length - 1;
    }
  }
  return { end: text.length };
}

function standInFor(
  type: string | undefined,
  id: number,
  fault: string | undefined,
): Message | undefined {
  if (fault === undefined || type === undefined || !isInteger(id)) return undefined;
  // A stream must fail rather than continue without one of its chunks.
  if (type === "chunk" || type === "input") return { type, id, refused: fault };
  if (type !== "reply" && type !== "error") return new RefusedRequest(type, id, fault);
  const message = `The service's ${type} was refused: ${fault}`;
  return { type: "error", id, code: "HANDLER_FAILED", message, retryable: false };
}

function matchAt(pattern: RegExp, text: string, at: number): RegExpExecArray | null {
  pattern.lastIndex = at;
  return pattern.exec(text);
}
