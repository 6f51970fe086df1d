import protobuf from "npm:protobufjs@8.8.1/minimal.js";
import { messageOf } from "../core/mod.ts";
import { ETCD_ANSWER_DEPTH } from "./limits.ts";

// protobufjs reads and writes the wire format. This file maps its values to our message types.

/** gRPC's message prefix: a compression flag and the length. */
const HEADER_BYTES = 5;
/** Protobuf's wire types. */
const WIRE = { number: 0, bytes: 2 } as const;
const EMPTY = new Uint8Array();
const NONE: readonly never[] = Object.freeze([]);

/**
 * A field's type. `whole` is a safe integer, `id` a uint64 as a decimal string, and `lease` a
 * number if exact and otherwise a string. An array of names is an enum, and a schema a message.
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
  /** Whether it is an array. */
  readonly isRepeated?: boolean;
  /** Whether an absent field is omitted when decoding, rather than set to its default. */
  readonly isOptional?: boolean;
}

/** A field within its schema. */
export interface NamedField extends Field {
  /** Its property in a message. */
  readonly name: string;
  /** Its wire type. */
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
  /** The values of absent fields. */
  readonly defaults: Readonly<Record<string, unknown>>;
}

/** The keys of any member of a union. */
export type KeyOf<T> = T extends unknown ? keyof T : never;

/** Defines a schema. The compiler checks that it has exactly the fields of `T`. */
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

/** Encodes a message with its gRPC prefix. */
export function encodeMessage(schema: Schema, message: object): Uint8Array {
  const writer = protobuf.Writer.create().bool(false).fixed32(0);
  const { buffer, byteOffset, length } = writeMessage(writer, schema, message).finish();
  new DataView(buffer).setUint32(byteOffset + 1, length - HEADER_BYTES);
  return new Uint8Array(buffer, byteOffset, length);
}

function writeMessage(writer: protobuf.Writer, schema: Schema, message: object): protobuf.Writer {
  for (const name in message) {
    const value: unknown = message[name as keyof object];
    const field = schema.byName.get(name);
    if (value === undefined || field === undefined) continue;
    if (!field.isRepeated) writeField(writer, field, value);
    else for (const item of value as unknown[]) writeField(writer, field, item);
  }
  return writer;
}

function writeField(writer: protobuf.Writer, field: NamedField, value: unknown): void {
  const { number, wire, type } = field;
  writer.uint32(number << 3 | wire);
  if (typeof type === "object") {
    if ("fields" in type) writeMessage(writer.fork(), type, value as object).ldelim();
    else writer.uint32(type.indexOf(value as string));
  } else if (type === "flag") writer.bool(value as boolean);
  else if (wire === WIRE.number) writer.int64(value as number | string);
  else if (typeof value === "string") writer.string(value.toWellFormed());
  else writer.bytes(value as Uint8Array);
}

/** Decodes a message, or throws a `SyntaxError`. Its bytes fields are views of `bytes`. */
export function decodeMessage(schema: Schema, bytes: Uint8Array): object {
  try {
    return readMessage(schema, bytes, 0);
  } catch (cause) {
    throw new SyntaxError(`invalid protobuf: ${messageOf(cause)}`, { cause });
  }
}

function readMessage(schema: Schema, bytes: Uint8Array, depth: number): object {
  if (depth > ETCD_ANSWER_DEPTH) throw new RangeError("messages are nested too deeply");
  const reader = new protobuf.Reader(bytes);
  const message: Record<string, unknown> = { ...schema.defaults };
  while (reader.pos < reader.len) {
    const tag = reader.tag();
    const field = schema.byNumber[tag >>> 3];
    if (field === undefined) {
      reader.skipType(tag & 7);
      continue;
    }
    const { name } = field;
    if ((tag & 7) !== field.wire) throw new TypeError(`"${name}" has the wrong wire type`);
    const value = readValue(reader, field, depth);
    if (!field.isRepeated) message[name] = value;
    else if ((message[name] ?? NONE) === NONE) message[name] = [value];
    else (message[name] as unknown[]).push(value);
  }
  return message;
}

function readValue(reader: protobuf.Reader, { name, type }: NamedField, depth: number): unknown {
  if (type === "bytes") return reader.bytes();
  if (type === "text") return reader.string();
  if (type === "flag") return reader.bool();
  if (typeof type === "object" && "fields" in type) {
    return readMessage(type, reader.bytes(), depth + 1);
  }
  const { high, low } = reader.int64();
  if (type === "id") return decimal(high >>> 0, low);
  const number = high * 2 ** 32 + (low >>> 0);
  if (Number.isSafeInteger(number)) {
    const value = typeof type === "object" ? type[number] : number;
    if (value !== undefined) return value;
  } else if (type === "lease") return decimal(high, low);
  throw new RangeError(`"${name}" is out of range`);
}

function decimal(high: number, low: number): string {
  return String(BigInt(high) << 32n | BigInt(low >>> 0));
}

function wireOf(type: FieldType): number {
  const isBytes = type === "bytes" || type === "text" ||
    (typeof type === "object" && "fields" in type);
  return isBytes ? WIRE.bytes : WIRE.number;
}
