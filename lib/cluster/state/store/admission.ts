/**
 * Refuses commands that would do something other than what their sender meant. These rules apply
 * before the log, and never on a replica: stored commands keep their outcomes.
 */
import { isJsonObject, type JsonObject } from "../../../base/core/mod.ts";
import { bad, type CommandError } from "./checks.ts";

const ENVELOPE = ["session", "sequence", "acknowledged", "principal"];
const COMPARE = ["key", "target", "operator", "operand"];
const EXPECT = ["revision", "value", "absent"];
const FIELDS: ReadonlyMap<unknown, readonly string[]> = new Map([
  ["put", ["type", "key", "value", "lease"]],
  ["delete", ["type", "key", "prefix"]],
  ["get", ["type", "key"]],
  ["list", ["type", "prefix", "limit"]],
  ["cas", ["type", "key", "expect", "value", "lease"]],
  ["transaction", ["type", "if", "then", "else"]],
  ["lease-grant", ["type", "ttlMs", "drawnId"]],
  ["lock-acquire", ["type", "name", "lease", "wait"]],
]);

/** Why a new command is refused, if it is. What is malformed is left to its table. */
export function refusalOf(command: object): CommandError | undefined {
  const data = command as JsonObject;
  const refusal = checkOperation(data, String(data["type"]), ENVELOPE);
  if (refusal !== undefined) return refusal;
  if (data["type"] === "transaction") return checkParts(data);
  return isJsonObject(data["expect"]) ? checkFields(data["expect"], "expect", EXPECT) : undefined;
}

function checkParts(transaction: JsonObject): CommandError | undefined {
  for (const part of ["if", "then", "else"]) {
    const items = transaction[part];
    if (!Array.isArray(items)) continue;
    for (const [at, item] of items.entries()) {
      if (!isJsonObject(item)) continue;
      const place = `${part}[${at}]`;
      const refusal = part === "if"
        ? checkFields(item, place, COMPARE)
        : checkOperation(item, place);
      if (refusal !== undefined) return refusal;
    }
  }
  return undefined;
}

function checkOperation(
  operation: JsonObject,
  place: string,
  envelope?: readonly string[],
): CommandError | undefined {
  if (operation["type"] === "delete" && operation["prefix"] === "") {
    return bad("An empty prefix would delete every key: name a prefix, or list and delete them");
  }
  const known = FIELDS.get(operation["type"]);
  return known && checkFields(operation, place, known, envelope);
}

function checkFields(
  item: JsonObject,
  place: string,
  known: readonly string[],
  envelope?: readonly string[],
): CommandError | undefined {
  for (const field in item) {
    if (known.includes(field) || envelope?.includes(field) || item[field] === undefined) continue;
    const name = JSON.stringify(field.slice(0, 64));
    const hint = field === "expect" ? '; conditions go in "if" of a transaction' : "";
    return bad(`Unknown field ${name} in ${place} (known: ${known.join(", ")})${hint}`);
  }
  return undefined;
}
