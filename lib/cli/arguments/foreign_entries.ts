/** The entries of `consul kv export` and `etcdctl get -w json`, which hold base64. */
import type { JsonObject } from "../../base/core/mod.ts";
import { UsageError } from "../exit_code.ts";

/**
 * Turns an entry of Consul or etcd into `{key, value}`, and returns any other object as it is.
 *
 * @throws {UsageError} if something of the entry would be lost.
 */
export function decodedEntry(entry: JsonObject, place: string): JsonObject {
  // etcd omits an empty value.
  const { key = null, value = "", flags, lease } = entry;
  if ("header" in entry) {
    throw new UsageError(`${place} is a reply of etcd; pipe it through: jq -c '.kvs[]'`);
  }
  if ("mod_revision" in entry) {
    if (lease) {
      throw new UsageError(
        `${place} has a lease, and would become permanent; to leave such keys out, use: ` +
          "jq -c '.kvs[] | select(.lease | not)'",
      );
    }
    return { key: decoded(key, `${place}: the key`), value: decoded(value, `${place}: the value`) };
  }
  if (typeof flags !== "number" || !("value" in entry)) return entry;
  if (flags !== 0) {
    throw new UsageError(
      `${place} has Consul's flags, which cannot be stored; to drop them, use: ` +
        "jq -c '.[] | .flags = 0'",
    );
  }
  return { key, value: decoded(value, `${place}: the value`) };
}

function decoded(base64: unknown, what: string): string {
  if (typeof base64 !== "string") throw new UsageError(`${what} is not a string`);
  try {
    const bytes = Uint8Array.from(atob(base64), (letter) => letter.charCodeAt(0));
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch (cause) {
    throw new UsageError(`${what} is not UTF-8 text in base64`, { cause });
  }
}
