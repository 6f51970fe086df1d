import { copyJson, EncodedJson } from "./encoded_json.ts";
import { ClusterError, messageOf } from "../errors.ts";
import type { JsonObject } from "./json.ts";
import { MESSAGE_DEPTH } from "../limits.ts";

/** Characters of a key that a path shows. */
const KEY_CHARACTERS = 60;
const TOO_DEEP = { what: "", path: "" };
const PROTOTYPE_KEY = { what: "", path: "" };
/** Built-in types whose content JSON drops, even if they have been given other fields. */
const OPAQUE = /^(?:(?:Weak)?(?:Map|Set)|RegExp|Promise|(?:Shared)?ArrayBuffer|Blob|File)$/;

interface Fault {
  readonly what: string;
  /** Built on the way out, so that a valid value costs no allocation. */
  readonly path: string;
}

/**
 * Says why a program's value cannot be sent, as the rest of a sentence about it. It refuses what
 * `JSON.stringify` would silently empty or change. `toJSON` is honoured, and fields that are
 * `undefined` or methods are omitted as usual.
 *
 * @param levels how deep objects and arrays may nest, the value itself counted.
 */
export function jsonFault(value: unknown, levels: number): string | undefined {
  const fault = faultIn(value, levels, "");
  if (fault === undefined) return undefined;
  if (fault === TOO_DEEP) return `is nested deeper than ${levels} levels`;
  if (fault === PROTOTYPE_KEY) return 'has a key named "__proto__"';
  const { what, path } = fault;
  const place = path === "" ? `is ${what}` : `has ${what} at ${path.replace(/^\./, "")}`;
  const advice = /Array$|Buffer$|Blob$/.test(what) ? "; encode binary data, such as in base64" : "";
  return `is not JSON: it ${place}${advice}`;
}

/**
 * A copy of a program's value, as it would arrive. It shares the `EncodedJson`s in it.
 *
 * @throws {ClusterError} `BAD_REQUEST` for what {@linkcode jsonFault} refuses.
 */
export function copyToSend<T>(value: T): T {
  if (typeof value === "string" || value === undefined) return value;
  let fault: string | undefined;
  try {
    fault = jsonFault(value, MESSAGE_DEPTH);
    if (fault === undefined) return copyJson(value);
  } catch (cause) {
    throw new ClusterError("BAD_REQUEST", `The value is not JSON: ${messageOf(cause)}`, { cause });
  }
  throw new ClusterError("BAD_REQUEST", `The value ${fault}`);
}

/** `key` is the argument for `toJSON`, or `undefined` if the value is the result of one. */
function faultIn(value: unknown, levels: number, key?: string | number): Fault | undefined {
  if (typeof value !== "object") return primitiveFault(value);
  if (value === null) return undefined;
  const object = value as JsonObject;
  if (typeof object["toJSON"] === "function" && key !== undefined) {
    if (value instanceof EncodedJson) return value.depth > levels ? TOO_DEEP : undefined;
    if (tagOf(value) !== "Date") return faultIn(object["toJSON"](String(key)), levels);
    return Number.isNaN(Number(value)) ? { what: "an invalid Date", path: "" } : undefined;
  }
  if (levels === 0) return TOO_DEEP;
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index++) {
      const fault = faultIn(value[index], levels - 1, index);
      if (fault !== undefined) return below(`[${index}]`, fault);
    }
    return undefined;
  }
  const isPlain = Object.getPrototypeOf(value) === Object.prototype;
  const type = isPlain ? undefined : opaqueType(value);
  if (type !== undefined) {
    return { what: `${/^[AEIO]/.test(type) ? "an" : "a"} ${type}`, path: "" };
  }
  for (const name in object) {
    if (!isPlain && !Object.hasOwn(object, name)) continue;
    if (name === "__proto__") return PROTOTYPE_KEY;
    const field = object[name];
    if (typeof field === "string" || typeof field === "function") continue;
    const fault = faultIn(field, levels - 1, name);
    if (fault !== undefined) return below(stepTo(name), fault);
  }
  return undefined;
}

function primitiveFault(value: unknown): Fault | undefined {
  if (typeof value === "number") {
    return Number.isFinite(value) ? undefined : { what: String(value), path: "" };
  }
  // `JSON.stringify` already throws for a bigint.
  const isRefused = typeof value === "function" || typeof value === "symbol";
  return isRefused ? { what: `a ${typeof value}`, path: "" } : undefined;
}

/** The name of an instance's type, if its content is not in fields that JSON can see. */
function opaqueType(value: object): string | undefined {
  const tag = tagOf(value);
  if (OPAQUE.test(tag) || ArrayBuffer.isView(value)) return tag;
  if (tag === "String" || tag === "Number" || tag === "Boolean") return undefined;
  if (!(Symbol.asyncIterator in value)) {
    if (Object.keys(value).length > 0) return undefined;
    if (tag === "Object" && !hasHiddenState(value)) return undefined;
  }
  return tag === "Object" ? value.constructor?.name || "object" : tag;
}

/** Whether an instance has non-enumerable fields, or a class with getters or `#private` members. */
function hasHiddenState(value: object): boolean {
  if (Reflect.ownKeys(value).length > 0) return true;
  let prototype = Object.getPrototypeOf(value);
  // The last prototype is `Object.prototype`, perhaps of another realm.
  while (prototype !== null && Object.getPrototypeOf(prototype) !== null) {
    const members = Object.values(Object.getOwnPropertyDescriptors(prototype));
    if (members.some(({ get }) => get) || /\.#/.test(String(prototype.constructor))) return true;
    prototype = Object.getPrototypeOf(prototype);
  }
  return false;
}

function tagOf(value: object): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

function below(step: string, fault: Fault): Fault {
  return fault.what === "" ? fault : { what: fault.what, path: step + fault.path };
}

function stepTo(key: string): string {
  const shown = key.slice(0, KEY_CHARACTERS);
  return /^[A-Za-z_$][\w$]*$/.test(shown) ? `.${shown}` : `[${JSON.stringify(shown)}]`;
}
