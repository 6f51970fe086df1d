import type { Need, Rights } from "../../base/core/mod.ts";
import {
  askEngine,
  type AskOptions,
  type ListRequest,
  type StateEngine,
  type StateRequest,
} from "./access/mod.ts";
import {
  type Command,
  type ListResult,
  needOfOperation,
  needOfReading,
  type Outcome,
  type ReadOutcome,
  type Transaction,
} from "./store/mod.ts";

/** The prefix of Muster's own keys: locks and service policies. */
const SYSTEM_PREFIX = "$";

/**
 * The rights that a command needs in a secured cluster: to read or write every key and prefix that
 * it names.
 *
 * @param isGroupLock whether programs run under a lock. Taking it stops them, as `operate` may.
 */
export function needsOfCommand(
  command: Command,
  isGroupLock?: (name: string) => boolean,
): readonly Need[] {
  switch (command.type) {
    case "put":
      return [{ action: "write", name: command.key }];
    case "cas":
      // A failed comparison returns the current value.
      return [{ action: "write", name: command.key }, { action: "read", name: command.key }];
    case "delete":
      return [needOfOperation(command)];
    case "transaction": {
      const { if: compares = [], then = [], else: otherwise = [] } = command;
      return [
        ...compares.map(({ key }) => needOfReading(key)),
        ...[...then, ...otherwise].map(needOfOperation),
      ];
    }
    case "lock-acquire": {
      const { name } = command;
      // The command has not been validated yet.
      if (typeof name !== "string" || !isGroupLock?.(name)) return [{ action: "lock", name }];
      // The rule `operate` has no name, but the refusal should show one.
      return [{ action: "lock", name }, { action: "operate", name, or: { action: "operate" } }];
    }
    case "lock-release":
      return [{ action: "lock", name: command.name }];
    case "compact":
    case "advance":
      return [{ action: "operate" }];
    case "lease-grant":
    case "lease-revoke":
    case "keep-alive":
    case "session-open":
    case "session-close":
      // Allowed with any write or lock right, whatever its name.
      return [{ action: "write", or: { action: "lock" } }];
    default:
      // Commands of extension tables: a role must name them explicitly.
      return [{ action: "write", name: `$${(command as Command).type}` }];
  }
}

interface Keyed {
  readonly key: string;
}

/**
 * Runs a request and removes the system keys that the caller may not read, whatever the prefix.
 *
 * @param rights the caller's rights; `undefined` if another member authorized the request.
 */
export async function askShown(
  engine: StateEngine,
  request: StateRequest,
  options: AskOptions,
  rights: Rights | undefined,
): Promise<unknown> {
  if (request.op === "list") return await listShown(engine, request, options, rights);
  const answer = await askEngine(engine, request, options);
  // Batched commands return no values.
  if (!answer.ok || "outcomes" in answer) return answer;
  if (request.op === "watch" && "events" in answer) {
    return { ...answer, events: shown(answer.events, request.prefix, rights) };
  }
  const { result } = answer as Outcome & { ok: true };
  if (result.type !== "transaction") return answer;
  const { then = [], else: otherwise = [] } = (request as { command: Transaction }).command;
  const done = result.succeeded ? then : otherwise;
  const results = result.results.map((each, at) => {
    const operation = done[at];
    return each.type === "list" && operation?.type === "list"
      ? { ...each, entries: shown(each.entries, operation.prefix, rights) }
      : each;
  });
  return { ...answer, result: { ...result, results } };
}

/**
 * Skips pages that are filtered out entirely, since the caller resumes after the last key it got.
 */
async function listShown(
  engine: StateEngine,
  request: ListRequest,
  options: AskOptions,
  rights: Rights | undefined,
): Promise<ReadOutcome<ListResult>> {
  let page = request;
  while (true) {
    const answer = await engine.list(page, options);
    if (!answer.ok) return answer;
    const { result } = answer;
    const entries = shown(result.entries, request.prefix, rights);
    const last = result.entries.at(-1);
    if (entries.length > 0 || !result.more || last === undefined) {
      return { ...answer, result: { ...result, entries } };
    }
    page = { ...page, after: last.key };
  }
}

function shown<Item extends Keyed>(
  items: readonly Item[],
  prefix: string | undefined,
  rights: Rights | undefined,
): Item[] {
  // A key, or a prefix starting with `$`, asks for system keys explicitly.
  const isNamed = prefix?.startsWith(SYSTEM_PREFIX) !== false;
  return items.filter(({ key }) => {
    if (!key.startsWith(SYSTEM_PREFIX)) return true;
    if (rights === undefined) return isNamed;
    return rights.allows(isNamed ? needOfReading(key) : { action: "read", name: key });
  });
}
