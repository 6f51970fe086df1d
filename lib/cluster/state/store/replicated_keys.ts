import {
  isInteger,
  isJsonObject,
  type JsonObject,
  REGAINED_REVISIONS,
} from "../../../base/core/mod.ts";
import { bad, checkDelete, checkKey, checkPut, CommandError, measureValue } from "./checks.ts";
import type { Advance, Compact, CompareAndSet, Delete, Put, Transaction } from "./command.ts";
import type { CommandResult } from "./command_result.ts";
import type { CommandExecutor, Tables } from "./command_executor.ts";
import { jsonEquals } from "./json_value.ts";
import { tombstoneBytes } from "./key_history.ts";
import type { CapturedVersions } from "./key_space.ts";
import { entryOf, type KeyEvent, type PutVersion, type Version } from "./key_value.ts";
import { execute, parseTransaction, put, remove } from "./transaction.ts";
import type { CommandRule, ReplicatedTable, TableKind } from "./replicated_table.ts";
import {
  malformed,
  type SnapshotContents,
  type SnapshotHeader,
  type SnapshotItem,
  type SnapshotSection,
} from "./snapshot_chunk.ts";

/** The highest revision that an advance may reach, leaving safe integers for later writes. */
export const HIGHEST_REVISION: number = Number.MAX_SAFE_INTEGER - REGAINED_REVISIONS;

type KeyCommand = Put | Delete | CompareAndSet | Transaction | Compact | Advance;

const COMMANDS: Readonly<Record<KeyCommand["type"], CommandRule>> = {
  put: { proposedBy: "clients", carried: ["value"], parse: checkPut },
  delete: { proposedBy: "clients", parse: checkDelete },
  cas: {
    proposedBy: "clients",
    carried: ["value", "expect.value"],
    parse: (data) => checkPut(data) ?? checkExpect(data["expect"]),
  },
  transaction: {
    proposedBy: "clients",
    carried: ["if[].operand", "then[].value", "else[].value"],
    parse: parseTransaction,
  },
  compact: {
    proposedBy: "clients",
    isRepeatable: true,
    parse: ({ revision }) =>
      isInteger(revision, 1) ? undefined : bad("A revision must be an integer"),
  },
  advance: { isRepeatable: true, parse: checkAdvance },
};

/** The table of keys: puts, deletes, transactions and compaction. */
export const REPLICATED_KEYS: TableKind = {
  name: "keys",
  sections: ["base", "history"],
  commands: COMMANDS,
  make: (tables) => new ReplicatedKeys(tables),
};

class ReplicatedKeys implements ReplicatedTable {
  readonly #tables: Tables;

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  get bytes(): number {
    return this.#tables.keys.bytes;
  }

  apply(command: KeyCommand, executor: CommandExecutor): CommandResult | CommandError {
    switch (command.type) {
      case "put": {
        const error = executor.checkLease(command.lease, command.key);
        if (error !== undefined) return error;
        const result = put(command, executor.batch);
        return executor.checkSpace() ?? executor.commit(result);
      }
      case "delete":
        return executor.commit({ type: "delete", deleted: remove(command, executor.batch) });
      case "cas":
        return compareAndSet(command, executor);
      case "transaction":
        return transact(command, executor);
      case "compact":
        return this.#compact(command);
      case "advance":
        return this.#advance(command, executor);
    }
  }

  snapshot(): SnapshotSection[] {
    const { base, history } = this.#tables.keys.capture();
    return [sectionOfVersions("base", base), sectionOfVersions("history", history)];
  }

  fill(type: string, items: readonly unknown[], header: SnapshotHeader): void {
    const { revision, compactedRevision } = header;
    const { keys } = this.#tables;
    const { lastChange } = keys;
    if (type === "history") {
      const history = readHistory(items, lastChange ?? compactedRevision, revision);
      keys.fill(revision, compactedRevision, [], history);
    } else if (lastChange === undefined) {
      keys.fill(revision, compactedRevision, readBase(items, compactedRevision), []);
    } else throw malformed("its history comes before its base");
  }

  restore({ header }: SnapshotContents): void {
    // A snapshot without keys still has a revision.
    this.#tables.keys.fill(header.revision, header.compactedRevision, [], []);
  }

  #compact({ revision }: Compact): CommandResult | CommandError {
    const { keys } = this.#tables;
    if (revision <= keys.compactedRevision) return { type: "done", changed: false };
    const error = keys.checkRevision(revision);
    if (error !== undefined) return error;
    keys.compact(revision);
    return { type: "done", changed: true };
  }

  #advance({ revisions }: Advance, executor: CommandExecutor): CommandResult | CommandError {
    const { keys } = this.#tables;
    if (keys.revision > HIGHEST_REVISION - revisions) {
      return new CommandError(
        "NO_SPACE",
        `Revision ${keys.revision} leaves no room for an advance`,
      );
    }
    keys.advance(revisions);
    executor.hasAdvanced = true;
    return { type: "done", changed: true };
  }
}

function compareAndSet(
  command: CompareAndSet,
  executor: CommandExecutor,
): CommandResult | CommandError {
  const error = executor.checkLease(command.lease, command.key);
  if (error !== undefined) return error;
  const { batch } = executor;
  const succeeded = isExpected(command.expect, batch.read(command.key));
  if (succeeded) put(command, batch);
  const version = batch.read(command.key);
  executor.readBytes = version?.bytes ?? 0;
  const entry = version === undefined ? null : entryOf(version.event);
  const result: CommandResult = { type: "cas", succeeded, entry };
  if (!succeeded) return result;
  return executor.checkSpace() ?? executor.commit(result);
}

function transact(command: Transaction, executor: CommandExecutor): CommandResult | CommandError {
  // Check the leases of both branches, so that an error does not depend on which one runs.
  for (const operation of [...command.then ?? [], ...command.else ?? []]) {
    if (operation.type !== "put") continue;
    const error = executor.checkLease(operation.lease, operation.key);
    if (error !== undefined) return error;
  }
  const done = execute(command, executor.batch);
  if (done instanceof CommandError) return done;
  executor.readBytes = done.readBytes;
  const error = executor.batch.hasPuts ? executor.checkSpace() : undefined;
  return error ?? executor.commit(done.result);
}

function isExpected(expect: CompareAndSet["expect"], version: PutVersion | undefined): boolean {
  if ("absent" in expect) return version === undefined;
  if ("revision" in expect) return (version?.event.revision ?? 0) === expect.revision;
  return version !== undefined && jsonEquals(version.event.value, expect.value);
}

function checkExpect(expect: unknown): CommandError | undefined {
  if (!isJsonObject(expect)) return bad("A compare-and-set needs an expectation");
  const { revision, value, absent } = expect;
  const given = [revision, value, absent].filter((item) => item !== undefined);
  if (given.length !== 1) return bad("A compare-and-set expects a revision, a value or absence");
  if (revision !== undefined) {
    return isInteger(revision) ? undefined : bad("A revision must be an integer");
  }
  if (absent !== undefined) return absent === true ? undefined : bad('"absent" must be true');
  const bytes = measureValue(value);
  return bytes instanceof CommandError ? bytes : undefined;
}

function checkAdvance({ revisions }: JsonObject): CommandError | undefined {
  return isInteger(revisions, 1, REGAINED_REVISIONS)
    ? undefined
    : bad(`An advance must be by 1 to ${REGAINED_REVISIONS} revisions`);
}

function sectionOfVersions(type: string, { count, versions }: CapturedVersions): SnapshotSection {
  return { type, count, items: itemsOf(versions) };
}

function* itemsOf(versions: Iterable<Version>): Generator<SnapshotItem> {
  for (const { event, bytes } of versions) yield { item: event, bytes };
}

function* readBase(items: readonly unknown[], compacted: number): Generator<Version> {
  for (const item of items) {
    const version = readVersion(item, 1, compacted - 1);
    if (version.event.type !== "put") {
      throw malformed("what was deleted before the compaction is in it");
    }
    yield version;
  }
}

function* readHistory(items: readonly unknown[], low: number, high: number): Generator<Version> {
  let last = low;
  for (const item of items) {
    const version = readVersion(item, last, high);
    last = version.event.revision;
    yield version;
  }
}

function readVersion(item: unknown, low: number, high: number): Version {
  if (!isJsonObject(item) || !isInteger(item["revision"], low, high)) {
    throw malformed("a version is not an object, or not in its place");
  }
  const bytes = checkKey(item["key"]) ?? (item["type"] === "delete" ? 0 : measurePutItem(item));
  if (bytes instanceof CommandError) throw malformed(bytes.error.message);
  const event = item as unknown as KeyEvent;
  return { event, bytes: tombstoneBytes(event.key) + bytes };
}

function measurePutItem(item: JsonObject): number | CommandError {
  const isCounted = item["type"] === "put" && isInteger(item["createRevision"], 1) &&
    isInteger(item["version"], 1);
  if (!isCounted) return new CommandError("BAD_MESSAGE", "a put without its revisions");
  return measureValue(item["value"]);
}
