import { ETCD_ANSWER_DEPTH } from "./limits.ts";

/** Bytes that messages are written to: some fifty requests of usual size. */
const SPACE_BYTES = 16_384;
/** A flag, and the length of the message: what gRPC puts before each. */
const HEADER_BYTES = 5;
/** How the value of a field is laid out (protobuf's wire types). */
const WIRE = { number: 0, eight: 1, bytes: 2, four: 5 } as const;
/** Characters of a text that is written one by one: the encoder costs more, however short it is. */
const SHORT_TEXT = 256;
/** What the bits above the lower 49 of a number count for. */
const HIGH = 2 ** 49;
/** From here on they make a number that is not exact. */
const EXACT_HIGH = 2 ** 4;
/** Ids whose text is kept: of an etcd and its members, and some more. */
const KNOWN_IDS = 16;
const EMPTY = new Uint8Array();
const NONE: readonly never[] = Object.freeze([]);

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/**
 * What a field holds.
 *
 * - `whole`: a number that must be exact; `id`: 64 bits without a sign, as decimal text; `lease`: a
 *   number where that is exact, else its text;
 * - an array of names: one of them, by its place;
 * - another message.
 */
export type FieldType =
  | "bytes"
  | "text"
  | "flag"
  | "whole"
  | "id"
  | "lease"
  | readonly string[]
  | Schema;

/** A field of a message. */
export interface Field {
  /** Its number on the wire. */
  readonly number: number;
  /** What it holds. */
  readonly type: FieldType;
  /** Whether there may be several: the field is an array. */
  readonly isRepeated?: boolean;
  /** Whether a message that was read lacks it when it was not there, instead of the default. */
  readonly isOptional?: boolean;
}

interface NamedField extends Field {
  readonly name: string;
  readonly wire: number;
}

/** How a message is laid out. */
export interface Schema {
  /** Its fields by rising number. */
  readonly fields: readonly NamedField[];
  /** The same by their names. */
  readonly byName: ReadonlyMap<string, NamedField>;
  /** The same by their numbers. */
  readonly byNumber: readonly (NamedField | undefined)[];
  /** What a message has whose fields are all absent. */
  readonly defaults: Readonly<Record<string, unknown>>;
}

type KeyOf<T> = T extends unknown ? keyof T : never;

/** Describes a message. Its names are checked against its type, and no field can be forgotten. */
export function schemaOf<T>(fields: { readonly [Name in KeyOf<T>]: Field }): Schema {
  const named = Object.entries<Field>(fields)
    .map(([name, field]) => ({ name, ...field, wire: wireOf(field.type) }));
  named.sort((a, b) => a.number - b.number);
  const defaults = named.filter(({ isOptional }) => !isOptional)
    .map((field) => [field.name, defaultOf(field)]);
  const last = named.at(-1)?.number ?? 0;
  return {
    fields: named,
    byName: new Map(named.map((field) => [field.name, field])),
    byNumber: Array.from(
      { length: last + 1 },
      (_, at) => named.find(({ number }) => number === at),
    ),
    defaults: Object.fromEntries(defaults),
  };
}

function defaultOf({ isRepeated, type }: Field): unknown {
  if (isRepeated) return NONE;
  if (typeof type === "object") return "fields" in type ? type.defaults : type[0];
  return { bytes: EMPTY, text: "", flag: false, whole: 0, id: "0", lease: 0 }[type];
}

/**
 * Where messages are written, one before the other, and each from its end to its beginning: so the
 * length of what is within a message is known when it has to be written. None is written over, as
 * it may still have to be sent; many have one space, since each space has its price.
 */
let space = new Uint8Array(SPACE_BYTES);
/** Where the message that is written ends in it. */
let end = SPACE_BYTES;
/** How far it is written. */
let start = SPACE_BYTES;

/** A message with the header that gRPC puts before it. */
export function encodeMessage(schema: Schema, message: object): Uint8Array {
  end = start;
  writeMessage(schema, message as Readonly<Record<string, unknown>>);
  const length = end - start;
  reserve(HEADER_BYTES);
  space[start] = 0;
  space[start + 1] = length >>> 24;
  space[start + 2] = length >>> 16;
  space[start + 3] = length >>> 8;
  space[start + 4] = length;
  const written = space.subarray(start, end);
  // The room that a large one took is not kept for small ones.
  if (space.length > SPACE_BYTES) [space, start] = [EMPTY, 0];
  return written;
}

function writeMessage({ byName }: Schema, message: Readonly<Record<string, unknown>>): void {
  const names = Object.keys(message);
  for (let index = names.length - 1; index >= 0; index--) {
    const name = names[index] as string;
    const value = message[name];
    const field = byName.get(name);
    if (value === undefined || field === undefined) continue;
    if (!field.isRepeated) {
      writeField(field, value, false);
      continue;
    }
    const items = value as readonly unknown[];
    for (let at = items.length - 1; at >= 0; at--) writeField(field, items[at], true);
  }
}

/** @param isWhole whether a default is written, too: an item of an array counts. */
function writeField({ number, type }: Field, value: unknown, isWhole: boolean): void {
  if (typeof type === "object") {
    if (!("fields" in type)) return writeNumber(number, type.indexOf(value as string), isWhole);
    const after = end - start;
    writeMessage(type, value as Readonly<Record<string, unknown>>);
    writeVarint(end - start - after);
    return writeVarint(number << 3 | WIRE.bytes);
  }
  if (type === "bytes" || type === "text") {
    const after = end - start;
    if (typeof value === "string") writeText(value);
    else writeBytes(value as Uint8Array);
    const length = end - start - after;
    if (length === 0 && !isWhole) return;
    writeVarint(length);
    return writeVarint(number << 3 | WIRE.bytes);
  }
  writeNumber(number, typeof value === "string" ? BigInt(value) : Number(value), isWhole);
}

function writeText(text: string): void {
  const { length } = text;
  if (length > SHORT_TEXT) return writeBytes(encoder.encode(text));
  reserve(length);
  for (let at = 0; at < length; at++) {
    const unit = text.charCodeAt(at);
    if (unit >= 0x80) {
      start += length;
      return writeBytes(encoder.encode(text));
    }
    space[start + at] = unit;
  }
}

function writeBytes(bytes: Uint8Array): void {
  reserve(bytes.length);
  space.set(bytes, start);
}

function writeNumber(field: number, value: number | bigint, isWhole: boolean): void {
  if (Number(value) === 0 && !isWhole) return;
  if (typeof value === "number" && value >= 0) writeVarint(value);
  else writeLarge(BigInt.asUintN(64, BigInt(value)));
  writeVarint(field << 3 | WIRE.number);
}

function writeVarint(value: number): void {
  let size = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) size++;
  reserve(size);
  let at = start;
  let rest = value;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) space[at++] = rest % 0x80 | 0x80;
  space[at] = rest;
}

function writeLarge(value: bigint): void {
  const groups: number[] = [];
  let rest = value;
  for (; rest >= 0x80n; rest >>= 7n) groups.push(Number(rest & 0x7fn) | 0x80);
  groups.push(Number(rest));
  reserve(groups.length);
  space.set(groups, start);
}

/** Makes room before what is written; where there is none, the message moves to a new space. */
function reserve(size: number): void {
  if (size > start) {
    const written = space.subarray(start, end);
    space = new Uint8Array(Math.max(SPACE_BYTES, 2 * (written.length + size)));
    end = space.length;
    start = end - written.length;
    space.set(written, start);
  }
  start -= size;
}

/**
 * Reads a message. Its bytes are parts of what was given, not copies.
 *
 * @throws {SyntaxError} when it is not one.
 */
export function decodeMessage(schema: Schema, bytes: Uint8Array): object {
  return new Reader(bytes).message(schema, bytes.length, 0);
}

class Reader {
  readonly #bytes: Uint8Array;
  #at = 0;
  /** What the number that was read last has above its lower 49 bits. */
  #high = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  message(schema: Schema, end: number, depth: number): Record<string, unknown> {
    if (depth > ETCD_ANSWER_DEPTH) throw new SyntaxError("messages within messages without end");
    const message: Record<string, unknown> = { ...schema.defaults };
    while (this.#at < end) {
      const tag = this.#length();
      const field = schema.byNumber[tag >>> 3];
      if (field === undefined) {
        this.#skip(tag & 7, end);
        continue;
      }
      if ((tag & 7) !== field.wire) throw new SyntaxError(`"${field.name}" of a wrong type`);
      const value = this.#value(field, end, depth);
      if (!field.isRepeated) message[field.name] = value;
      else if (message[field.name] === NONE) message[field.name] = [value];
      else (message[field.name] as unknown[] | undefined ?? (message[field.name] = [])).push(value);
    }
    return message;
  }

  #value({ name, type, wire }: NamedField, end: number, depth: number): unknown {
    if (wire === WIRE.bytes) {
      const to = this.#length() + this.#at;
      if (to > end) throw new SyntaxError(`"${name}" is longer than what holds it`);
      if (typeof type === "object") return this.message(type as Schema, to, depth + 1);
      const bytes = this.#bytes.subarray(this.#at, to);
      this.#at = to;
      return type === "bytes" ? bytes : decoder.decode(bytes);
    }
    const low = this.#varint(end);
    const high = this.#high;
    if (type === "flag") return low !== 0 || high !== 0;
    if (type === "id") return idOf(low, high);
    const isExact = high < EXACT_HIGH;
    const whole = isExact ? high * HIGH + low : Number(signed(low, high));
    if (type === "lease") return isExact ? whole : String(signed(low, high));
    if (!Number.isSafeInteger(whole)) throw new SyntaxError(`"${name}" is too large a number`);
    if (type === "whole") return whole;
    const meant = (type as readonly string[])[whole];
    if (meant === undefined) throw new SyntaxError(`"${name}" is ${whole}, which means nothing`);
    return meant;
  }

  /** A tag or a length: it has to be small. */
  #length(): number {
    const value = this.#varint(this.#bytes.length);
    if (this.#high === 0 && value < 0x8000_0000) return value;
    throw new SyntaxError("a length beyond all bounds");
  }

  /** The lower 49 bits of a number without a sign; `#high` has the others. */
  #varint(end: number): number {
    this.#high = 0;
    let value = 0;
    let scale = 1;
    for (let size = 0; size < 7; size++) {
      const byte = this.#byte(end);
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
      scale *= 0x80;
    }
    for (let shift = 0; shift < 21; shift += 7) {
      const byte = this.#byte(end);
      // There are 64 bits in all: what is above them counts for nothing.
      this.#high |= (byte & 0x7f) << shift & 0x7fff;
      if (byte < 0x80) return value;
    }
    throw new SyntaxError("a number without end");
  }

  #byte(end: number): number {
    if (this.#at >= end) throw new SyntaxError("it ends too early");
    return this.#bytes[this.#at++] as number;
  }

  /** Passes over what a later version has to say. */
  #skip(wire: number, end: number): void {
    let size = 0;
    if (wire === WIRE.number) this.#varint(end);
    else if (wire === WIRE.eight) size = 8;
    else if (wire === WIRE.four) size = 4;
    else if (wire === WIRE.bytes) size = this.#length();
    else throw new SyntaxError(`a field of the unknown kind ${wire}`);
    this.#at += size;
    if (this.#at > end) throw new SyntaxError("it ends too early");
  }
}

/** The ids that came last: each answer has those of a cluster and a member, always the same. */
const ids: { low: number; high: number; text: string }[] = [];

function idOf(low: number, high: number): string {
  for (const id of ids) if (id.low === low && id.high === high) return id.text;
  const text = String(unsigned(low, high));
  if (ids.length >= KNOWN_IDS) ids.shift();
  ids.push({ low, high, text });
  return text;
}

function unsigned(low: number, high: number): bigint {
  return BigInt(high) * BigInt(HIGH) + BigInt(low);
}

function signed(low: number, high: number): bigint {
  return BigInt.asIntN(64, unsigned(low, high));
}

function wireOf(type: FieldType): number {
  const isBytes = type === "bytes" || type === "text" ||
    (typeof type === "object" && "fields" in type);
  return isBytes ? WIRE.bytes : WIRE.number;
}
