import {
  isJsonObject,
  isNonEmptyString,
  mayHaveInexactNumber,
  type Message,
  MESSAGE_DEPTH,
  nestingFault,
  tryParseJson,
} from "../core/mod.ts";
import { BATCH_MESSAGES, TYPE_CHARACTERS } from "./limits.ts";
import { WireError } from "./frame_decoder.ts";
import { isNestedDeeper, OPENING_BRACE } from "./json_text.ts";
import { isCostlyJson, PiecewiseJson } from "./piecewise_json.ts";
import { screenFrame } from "./refused_values.ts";

export { isCostlyJson } from "./piecewise_json.ts";

/**
 * Parses one frame: a message or, if `mayBatch`, an array of messages.
 *
 * @param checksNumbers `false` if a node wrote the frame, whose numbers are already doubles.
 * @throws {WireError} `BAD_MESSAGE`.
 */
export function parseMessages(
  text: string,
  mayBatch: boolean,
  checksNumbers = true,
): Message | Message[] {
  if (!needsScreening(text, mayBatch, checksNumbers)) {
    return checkMessages(parseJson(text), text, mayBatch);
  }
  const steps = parseInSteps(text, mayBatch, true);
  let step = steps.next();
  while (!step.done) step = steps.next();
  return step.value;
}

/**
 * Like `parseMessages` for a frame that a node wrote, but checks the value instead of its text. That
 * is faster for a valid frame, and slower for one that is far too deep.
 */
export function parseFromNode(text: string, mayBatch: boolean): Message | Message[] {
  const value = tryParseJson(text);
  const isValid = value !== undefined &&
    nestingFault(value, levelsOf(text, mayBatch)) === undefined;
  return isValid ? checkMessages(value, text, mayBatch) : parseMessages(text, mayBatch, false);
}

/** An incremental `parseMessages`, for frames that are slow to parse. */
export class PiecewiseMessages {
  readonly #steps: Generator<void, Message | Message[]>;

  /** Takes the arguments of `parseMessages`. */
  constructor(text: string, mayBatch: boolean, checksNumbers = true) {
    this.#steps = parseInSteps(text, mayBatch, needsScreening(text, mayBatch, checksNumbers));
  }

  /** Parses the next piece. Returns the messages after the last, or throws a `WireError`. */
  step(): Message | Message[] | undefined {
    const step = this.#steps.next();
    return step.done ? step.value : undefined;
  }
}

function needsScreening(text: string, mayBatch: boolean, checksNumbers: boolean): boolean {
  return mayNamePrototype(text) || (checksNumbers && mayHaveInexactNumber(text)) ||
    isNestedDeeper(text, levelsOf(text, mayBatch));
}

function* parseInSteps(
  frame: string,
  mayBatch: boolean,
  isScreened: boolean,
): Generator<void, Message | Message[]> {
  const levels = levelsOf(frame, mayBatch);
  const screened = isScreened ? yield* screenFrame(frame, levels > MESSAGE_DEPTH) : undefined;
  const text = screened?.text ?? frame;
  if (isScreened && isNestedDeeper(text, levels)) {
    const reason = `JSON nested deeper than ${MESSAGE_DEPTH} levels is not accepted`;
    throw new WireError("BAD_MESSAGE", reason);
  }
  // Each piece is wrapped in an extra bracket, which adds a level.
  const check = mayNamePrototype(text)
    ? (piece: unknown) => checkKeys(piece, levels + 1)
    : () => {};
  let value: unknown;
  if (isCostlyJson(text)) value = yield* parsePieces(text, check);
  else check(value = parseJson(text));
  const messages = checkMessages(value, text, mayBatch);
  return Array.isArray(messages)
    ? messages.map((message, at) => screened?.refused.get(at) ?? message)
    : screened?.refused.get(0) ?? messages;
}

function* parsePieces(text: string, check: (piece: unknown) => void): Generator<void, unknown> {
  const json = new PiecewiseJson(text, check);
  try {
    while (true) {
      const parsed = json.step();
      if (parsed !== undefined) return parsed[0];
      yield;
    }
  } catch (error) {
    throw error instanceof WireError ? error : notJson(text);
  }
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw notJson(text);
  }
}

/** A frame's nesting limit. The array of a batch does not count as a level. */
function levelsOf(text: string, mayBatch: boolean): number {
  return mayBatch && text.charCodeAt(0) !== OPENING_BRACE && /^\s*\[/.test(text)
    ? MESSAGE_DEPTH + 1
    : MESSAGE_DEPTH;
}

function notJson(text: string): WireError {
  return new WireError("BAD_MESSAGE", `A frame that is not JSON: ${excerpt(text)}`);
}

function checkKeys(value: unknown, levels: number): void {
  if (nestingFault(value, levels) !== "prototype-key") return;
  throw new WireError("BAD_MESSAGE", 'A key named "__proto__"');
}

function checkMessages(value: unknown, text: string, mayBatch: boolean): Message | Message[] {
  if (!Array.isArray(value)) return checkMessage(value, text);
  if (!mayBatch) {
    throw new WireError("BAD_MESSAGE", "An array of messages before both sides agreed to batch");
  }
  if (value.length === 0 || value.length > BATCH_MESSAGES) {
    throw new WireError(
      "BAD_MESSAGE",
      `An array of ${value.length} messages; expected 1 to ${BATCH_MESSAGES}`,
    );
  }
  for (let at = 0; at < value.length; at++) value[at] = checkMessage(value[at], text);
  return value;
}

function checkMessage(value: unknown, text: string): Message {
  if (!isJsonObject(value)) {
    throw new WireError("BAD_MESSAGE", `A message must be a JSON object, not ${excerpt(text)}`);
  }
  if (isNonEmptyString(value["type"], TYPE_CHARACTERS)) return value as Message;
  if (value["type"] === undefined && isJsonObject(value["source"]) && isJsonObject(value["dest"])) {
    // The tutorial's join object has no type, and is recognized by its shape.
    return { ...value, type: "tutorial-join" };
  }
  throw new WireError(
    "BAD_MESSAGE",
    `A message needs a "type" of 1 to ${TYPE_CHARACTERS} characters: ${excerpt(text)}`,
  );
}

/** Whether a key could be `__proto__`, possibly with escaped letters. */
function mayNamePrototype(text: string): boolean {
  return text.includes("__proto__") || (text.includes("\\u00") && /\\u00[5-7]/.test(text));
}

function excerpt(text: string): string {
  return text.length <= 60 ? text : `${text.slice(0, 60)}…`;
}
