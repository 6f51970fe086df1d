import {
  CanonicalScan,
  CARRIED_BYTES,
  type CarriedPaths,
  type Carrier,
  EncodedJson,
  isJsonObject,
  type Json,
  type LargeValue,
  type Message,
  MESSAGE_DEPTH,
} from "../core/mod.ts";
import { decodePayload, type Mode, textOfPayload, WireError } from "./frame_decoder.ts";
import { OPENING_BRACE, OPENING_BRACKET } from "./json_text.ts";
import { BATCH_BYTES, BATCH_MESSAGES, SMALL_FIELDS_BYTES, TYPE_CHARACTERS } from "./limits.ts";
import { isCostlyJson, parseMessages, PiecewiseMessages } from "./message_parser.ts";
import { respelledJson } from "./respelled_json.ts";

const NEWLINE = 0x0a;
const LEADING_TYPE = /^\{"type":"([\w-]+)"/;
/** A key that a path can name. Any other could pass for several steps of a path. */
const PLAIN_KEY = /^"(\w+)":$/;
const ENCODER = new TextEncoder();
const PREFIX = new TextDecoder();

type Parsed = Message | Message[];

/** JSON that is canonical, unless `scan.checkNumbers` refuses it. */
interface Scanned {
  readonly bytes: Uint8Array;
  readonly scan: CanonicalScan;
  readonly root: LargeValue;
}

/** A value to *carry* (pass on unparsed), and the keys and indexes that lead to it in the frame. */
interface Cut {
  readonly value: LargeValue;
  readonly steps: readonly (string | number)[];
}

/**
 * Parses a frame, and leaves its large values as `EncodedJson` where the receiver asks for that.
 *
 * Values are cut out only if the whole frame is *canonical* (spelled as `JSON.stringify` would), or
 * becomes so in `respelledJson`. It then has no repeated or disguised keys, so a value cannot pass
 * for part of its envelope. `parseMessages` parses any other frame, and words all errors.
 *
 * It yields between steps of a few milliseconds. `payload` must not change until it returns.
 */
export function* parseCarrying(
  payload: Uint8Array,
  mode: Mode,
  carrier: Carrier,
  mayBatch: boolean,
  checksNumbers = true,
): Generator<void, Message | Message[]> {
  const bytes = withoutNewline(payload);
  try {
    const parsed = yield* parseAroundCuts(bytes, carrier, mayBatch, checksNumbers);
    if (parsed !== undefined) return parsed;
  } catch (error) {
    // Its message would quote the envelope instead of the frame.
    if (!(error instanceof WireError)) throw error;
  }
  return yield* parseText(textOfPayload(payload, mode), mayBatch, checksNumbers);
}

/**
 * Parses a worker's line in one step, if it is canonical and has values to carry. Otherwise the
 * result is `undefined`, and the line must be parsed and checked as usual.
 */
export function carriedLine(line: string, carrier: Carrier): Message | undefined {
  if (line.length <= CARRIED_BYTES || !line.startsWith("{")) return undefined;
  try {
    const steps = parseAroundCuts(ENCODER.encode(line), carrier, false, false);
    return finish(steps) as Message | undefined;
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

/**
 * Checks and parses a body that came without a message, in one step. `paths` start at `body`. If it
 * has no values to carry, the result is `undefined`, and it must be parsed and checked as usual.
 */
export function carriedBody(payload: Uint8Array, paths: CarriedPaths): Json | undefined {
  if (payload.length <= CARRIED_BYTES || paths.length === 0) return undefined;
  const canonical = canonicalOf(withoutNewline(payload), MESSAGE_DEPTH);
  if (canonical === undefined) return undefined;
  const { bytes, scan, root } = canonical;
  const whole: Cut = { value: root, steps: ["body"] };
  const cuts = paths.includes("body") ? [whole] : [];
  try {
    if (cuts.length === 0) findCuts(bytes, whole, "body", paths, cuts);
    if (cuts.length === 0 || !finish(scan.checkNumbers())) return undefined;
    const body: Json = JSON.parse(textWithout(bytes, root, cuts.map(({ value }) => value)));
    const message = { type: "call", body };
    for (const cut of cuts) insert(bytes, cut, message);
    return message.body;
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

function finish<Result>(steps: Generator<void, Result>): Result {
  let step = steps.next();
  while (!step.done) step = steps.next();
  return step.value;
}

function withoutNewline(payload: Uint8Array): Uint8Array {
  return payload.at(-1) === NEWLINE ? payload.subarray(0, -1) : payload;
}

function* parseText(
  text: string,
  mayBatch: boolean,
  checksNumbers: boolean,
): Generator<void, Parsed> {
  if (!isCostlyJson(text)) return parseMessages(text, mayBatch, checksNumbers);
  yield;
  const pieces = new PiecewiseMessages(text, mayBatch, checksNumbers);
  while (true) {
    const parsed = pieces.step();
    if (parsed !== undefined) return parsed;
    yield;
  }
}

function* parseAroundCuts(
  given: Uint8Array,
  carrier: Carrier,
  mayBatch: boolean,
  checksNumbers: boolean,
): Generator<void, Parsed | undefined> {
  const prefix = PREFIX.decode(given.subarray(0, TYPE_CHARACTERS));
  const type = LEADING_TYPE.exec(prefix)?.[1];
  if (type !== undefined && !carrier.carries(type)) return undefined;
  const isBatch = given[0] === OPENING_BRACKET;
  const levels = isBatch ? MESSAGE_DEPTH + 1 : MESSAGE_DEPTH;
  const canonical = canonicalOf(given, levels);
  if (canonical === undefined) return undefined;
  const { bytes, scan, root } = canonical;
  const cuts: Cut[] = [];
  for (const message of isBatch ? root.children.slice(0, BATCH_MESSAGES) : [root]) {
    const paths = pathsOf(bytes, message, carrier);
    findCuts(bytes, { value: message, steps: isBatch ? [message.place] : [] }, "", paths, cuts);
  }
  // Even without cuts, the scan saves a second search for inexact numbers.
  if (cuts.length === 0 && !checksNumbers) return undefined;
  if (!(yield* scan.checkNumbers())) return undefined;
  const envelope = textWithout(bytes, root, cuts.map(({ value }) => value));
  const parsed = yield* parseText(envelope, mayBatch, false);
  for (const cut of cuts) insert(bytes, cut, parsed);
  return parsed;
}

function canonicalOf(bytes: Uint8Array, levels: number): Scanned | undefined {
  return scanned(bytes, levels) ?? scanned(respelledJson(bytes), levels);
}

function scanned(bytes: Uint8Array | undefined, levels: number): Scanned | undefined {
  if (bytes === undefined) return undefined;
  const scan = new CanonicalScan(bytes);
  const root = scan.scan(levels);
  return root && { bytes, scan, root };
}

/** Asks the receiver, showing it the message's small fields. */
function pathsOf(bytes: Uint8Array, message: LargeValue, carrier: Carrier): CarriedPaths {
  const { start, end, children } = message;
  const headBytes = children.reduce((rest, each) => rest - (each.end - each.start), end - start);
  if (children.length === 0 || headBytes > SMALL_FIELDS_BYTES) return [];
  const head: unknown = JSON.parse(textWithout(bytes, message, children));
  if (!isJsonObject(head) || typeof head["type"] !== "string") return [];
  return carrier.carried(head as Message) ?? [];
}

/** Adds the values below `parent` that are at one of the paths, in the order of the text. */
function findCuts(
  bytes: Uint8Array,
  parent: Cut,
  parentPath: string,
  paths: CarriedPaths,
  cuts: Cut[],
): void {
  if (!paths.some((path) => path.startsWith(parentPath))) return;
  const isObject = bytes[parent.value.start] === OPENING_BRACE;
  for (const value of parent.value.children) {
    const step = isObject
      ? PLAIN_KEY.exec(decodePayload(bytes.subarray(value.place, value.start)))?.[1]
      : value.place;
    if (step === undefined) continue;
    const separator = parentPath === "" ? "" : ".";
    const path = parentPath + (isObject ? separator + step : "[]");
    const cut = { value, steps: [...parent.steps, step] };
    if (paths.includes(path)) cuts.push(cut);
    else findCuts(bytes, cut, path, paths, cuts);
  }
}

/** A value's text, with `null` in place of some values within it. */
function textWithout(bytes: Uint8Array, whole: LargeValue, holes: readonly LargeValue[]): string {
  let text = "";
  let from = whole.start;
  for (const { start, end } of holes) {
    text += `${decodePayload(bytes.subarray(from, start))}null`;
    from = end;
  }
  return text + decodePayload(bytes.subarray(from, whole.end));
}

/**
 * Each value is copied or decoded alone, so that it keeps neither the frame nor the read buffer in
 * memory. One that fits a batch becomes text, because batches are joined as strings.
 */
function insert(bytes: Uint8Array, { value, steps }: Cut, parsed: Parsed): void {
  const { start, end, depth } = value;
  let parent = parsed as Record<string | number, unknown>;
  for (const step of steps.slice(0, -1)) parent = parent[step] as typeof parent;
  const json = bytes.subarray(start, end);
  const kept = json.length > BATCH_BYTES ? EncodedJson.fromUtf8(json, depth) : undefined;
  parent[steps.at(-1) as string | number] = kept ??
    new EncodedJson(decodePayload(json), json.length, depth);
}
