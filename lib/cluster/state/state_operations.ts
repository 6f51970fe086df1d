import { type CarriedPaths, isJsonObject, type Need } from "../../base/core/mod.ts";
import {
  type Callers,
  expect,
  object,
  reply,
  type RightsRule,
  type Service,
  type Shape,
  tableService,
  unchecked,
} from "../../base/core/shapes/mod.ts";
import {
  COMMANDS_TOGETHER,
  type GetRequest,
  type ListRequest,
  mayShare,
  type StateAnswers,
  type StateRequest,
  type WatchRequest,
} from "./access/mod.ts";
import { needsOfCommand } from "./access_needs.ts";
import { type Command, needOfReading } from "./store/mod.ts";

/** The reply to any {@linkcode StateRequest}. */
export type StateAnswer = StateAnswers[keyof StateAnswers];

const command = expect<Command>("an object", isJsonObject, { type: "object" });

const commands = expect<readonly Command[]>(
  `1 to ${COMMANDS_TOGETHER} commands, each with a "session", and no "cas" or "transaction"`,
  (value) =>
    Array.isArray(value) && value.length > 0 && value.length <= COMMANDS_TOGETHER &&
    value.every((each) => isJsonObject(each) && mayShare(each)),
  { type: "array" },
);

/**
 * Declares a service that takes a {@linkcode StateRequest}. It checks only the envelope: the state
 * validates commands, keys and revisions, so that all replicas and both backends agree.
 *
 * @param isGroupLock see `needsOfCommand`.
 * @param inCommands where the engine takes large values of a command as `EncodedJson`.
 */
export function stateService(
  name: string,
  from: Callers["from"],
  isGroupLock?: (name: string) => boolean,
  inCommands: CarriedPaths = [],
): Service<StateRequest, StateAnswer> {
  const needsOf = (each: Command) => needsOfCommand(each, isGroupLock);
  const carried = inCommands.flatMap((path) => [`body.command.${path}`, `body.commands[].${path}`]);
  return tableService(name, { from, carried }, {
    apply: {
      request: object({ command }),
      reply: reply<StateAnswers["apply"]>(),
      rights: onKeys((request: { command: Command }) => needsOf(request.command)),
    },
    "apply-all": {
      request: object({ commands }),
      reply: reply<StateAnswers["apply-all"]>(),
      rights: onKeys((request: { commands: readonly Command[] }) =>
        request.commands.flatMap(needsOf)
      ),
    },
    get: {
      request: withFields<GetRequest>("key", "revision", "stale"),
      reply: reply<StateAnswers["get"]>(),
      rights: onKeys(({ key }: GetRequest) => [needOfReading(key)]),
    },
    list: {
      request: withFields<ListRequest>("prefix", "limit", "after", "revision", "stale"),
      reply: reply<StateAnswers["list"]>(),
      rights: onKeys(({ prefix }: ListRequest) => [needOfReading(prefix, true)]),
    },
    watch: {
      request: withFields<WatchRequest>("key", "prefix", "fromRevision", "skip", "waitMs", "stale"),
      reply: reply<StateAnswers["watch"]>(),
      rights: onKeys(({ key, prefix }: WatchRequest) => [
        key === undefined ? needOfReading(prefix, true) : needOfReading(key),
      ]),
    },
  });
}

/** Refuses any other field. The state checks the values. */
function withFields<Request>(...names: (keyof Request)[]): Shape<Request> {
  const fields = Object.fromEntries(names.map((name) => [name, unchecked()]));
  return object({}, fields) as Shape<Request>;
}

function onKeys<Request>(needs: (request: Request) => readonly Need[]): RightsRule<Request>[] {
  return [{ description: "to read or write each key and prefix that it names", needs }];
}
