import { messageOf, type OpenSqlPool, repeatedKeyIn } from "../../base/core/mod.ts";
import type { FurtherPart } from "../../node/mod.ts";
import { resourcesPart } from "../../messaging/transactions/resources/mod.ts";
import { jsonFaultAt } from "../arguments/json_body.ts";
import type { CommandContext } from "../context.ts";
import { UsageError } from "../exit_code.ts";

/**
 * The part for `--resources` and `--volatile-transactions`.
 *
 * @throws {UsageError} that never quotes the file, since it holds passwords.
 */
export async function resourcesIn(
  path: string | undefined,
  allowsVolatile: boolean,
  context: CommandContext,
): Promise<FurtherPart> {
  if (path?.includes("://")) throw new UsageError("--resources takes a JSON file, not a URL");
  const text = path === undefined ? "{}" : await context.readFile(path);
  const readSecret = (variable: string): string | undefined => context.takeSecret?.(variable);
  try {
    const open = context.openSqlPool as OpenSqlPool;
    return await resourcesPart(parseResources(text), allowsVolatile, readSecret, open);
  } catch (error) {
    throw new UsageError(`${path}: ${messageOf(error)}`);
  }
}

function parseResources(text: string): unknown {
  let urls: unknown;
  try {
    urls = JSON.parse(text);
  } catch {
    const lines = text.slice(0, jsonFaultAt(text)).split("\n");
    const place = `line ${lines.length}, character ${[...lines.at(-1) ?? ""].length + 1}`;
    throw new TypeError(
      `Invalid JSON at ${place}: expected an object like {"orders": "postgres://…"}, ` +
        "without comments or trailing commas",
    );
  }
  if (repeatedKeyIn(text) !== undefined) throw new TypeError("A resource is named twice");
  return urls;
}
