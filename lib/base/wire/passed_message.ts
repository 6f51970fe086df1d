import {
  type CarriedPaths,
  type Carrier,
  copyJson,
  EncodedJson,
  FRAME_BYTES,
  joinJson,
  type JsonPieces,
  type Message,
  MESSAGE_DEPTH,
  nestingFault,
  piecesBytes,
  piecesLength,
} from "../core/mod.ts";
import { carriedLine } from "./carried_values.ts";
import { WireError } from "./frame_decoder.ts";
import { BYTES_PER_UNIT, checkFrameSize } from "./frame_encoder.ts";
import { parseFromNode } from "./message_parser.ts";

/**
 * A message on an in-process link. It has a frame's limits and arrives as a frame would, but its
 * *carried* values (large ones that stay unparsed, as `EncodedJson`) are not checked again.
 */
export class PassedMessage {
  readonly #pieces: string | JsonPieces;
  /** A copy that shares the message's carried values, if it has any. */
  readonly #copy: Message | undefined;

  /** Takes the arguments of `Link.send`. Throws `TOO_LARGE` over the frame limit. */
  constructor(message: Message, json?: string) {
    const hasText = json !== undefined && !(message["body"] instanceof EncodedJson);
    const pieces = hasText ? json : EncodedJson.split(message);
    this.#pieces = pieces;
    if (this.characters * BYTES_PER_UNIT > FRAME_BYTES) {
      checkFrameSize(piecesBytes(pieces), message.type, FRAME_BYTES);
    }
    this.#copy = typeof pieces === "string" ? undefined : copyJson(message);
  }

  /** The length of its JSON. */
  get characters(): number {
    return piecesLength(this.#pieces);
  }

  /** The message, with carried values only where `carrier` takes them; or why it is invalid. */
  read(carrier: Carrier | undefined): Message | string {
    const copy = this.#copy;
    const isReady = copy !== undefined && nestingFault(copy, MESSAGE_DEPTH) === undefined &&
      carriesOnlyAt(carrier?.carried(copy) ?? [], copy, "");
    if (isReady) return copy;
    const text = joinJson(this.#pieces);
    try {
      return (carrier && carriedLine(text, carrier)) ?? parseFromNode(text, false) as Message;
    } catch (error) {
      if (error instanceof WireError) return error.message;
      throw error;
    }
  }
}

function carriesOnlyAt(paths: CarriedPaths, value: unknown, path: string): boolean {
  if (value instanceof EncodedJson) return paths.includes(path);
  if (typeof value !== "object" || value === null) return true;
  if (Array.isArray(value)) return value.every((each) => carriesOnlyAt(paths, each, `${path}[]`));
  const prefix = path === "" ? "" : `${path}.`;
  // A key such as "a.b" must not pass for two steps.
  return Object.entries(value).every(([key, each]) =>
    carriesOnlyAt(/^\w+$/.test(key) ? paths : [], each, prefix + key)
  );
}
