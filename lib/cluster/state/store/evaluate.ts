import { LEASE_MAX_MS } from "../../../base/core/mod.ts";
import type { Command } from "./command.ts";
import type { CommandResult } from "./command_result.ts";
import { CommandError } from "./checks.ts";
import { CommandExecutor } from "./command_executor.ts";
import type { KeyEvent, PutEvent, Version } from "./key_value.ts";
import { versionOf } from "./batch.ts";
import { PROTOCOL_1_TABLES, type TableRegistry } from "./table_registry.ts";

/** What a command would do. */
export interface Evaluation {
  /** Its result. */
  readonly result: CommandResult;
  /** Its key changes, at the next revision. */
  readonly events: readonly KeyEvent[];
}

/**
 * Computes a command's effect on keys stored elsewhere (in etcd), using the code that applies it
 * here. Every lease that it names is assumed to be live.
 *
 * @param puts the current version of each key that it names. Other keys count as absent.
 * @param revision the revision at which `puts` were read.
 * @param registry the tables that define the command. Default: the built-in ones.
 */
export function evaluate(
  command: Command,
  puts: Iterable<PutEvent>,
  revision: number,
  registry: TableRegistry = PROTOCOL_1_TABLES,
): Evaluation | CommandError {
  const known = registry.parse(command, registry.find(command.type)?.further);
  if (known instanceof CommandError) return known;
  const tables = registry.make();
  tables.keys.isEncoding = false;
  const versions: Version[] = Array.from(puts, versionOf);
  tables.keys.fill(revision, revision, versions, []);
  for (const lease of leasesOf(command)) tables.leases.add(lease, LEASE_MAX_MS);
  const executor = new CommandExecutor(1, tables);
  const result = tables.all[known.index]?.table.apply(command, executor);
  if (result instanceof CommandError) return result;
  const deleted = executor.bulkDeletes.flatMap((deletion) => [...deletion.versions()]);
  const events = [...executor.events, ...deleted.map(({ event }) => event)];
  return { result: result as CommandResult, events };
}

/** The leases that a command needs. */
export function leasesOf(command: Command): ReadonlySet<number> {
  const operations = command.type === "transaction"
    ? [...command.then ?? [], ...command.else ?? []]
    : [command];
  const leases = operations.map((operation) => "lease" in operation ? operation.lease : undefined);
  return new Set(leases.filter((lease) => lease !== undefined));
}
