import {
  type CarriedPaths,
  ClusterError,
  isInteger,
  isJsonObject,
  type JsonObject,
} from "../../../base/core/mod.ts";
import { Blobs } from "./blobs.ts";
import { type CarriedPlaces, placesOf, plainExcept } from "./carried_places.ts";
import { bad, type CommandError } from "./checks.ts";
import { KeySpace } from "./key_space.ts";
import { LeaseTable } from "./lease_table.ts";
import { LockTable } from "./lock_table.ts";
import { REPLICATED_KEYS } from "./replicated_keys.ts";
import { REPLICATED_LEASES } from "./replicated_leases.ts";
import { REPLICATED_LOCKS } from "./replicated_locks.ts";
import { REPLICATED_SESSIONS } from "./replicated_sessions.ts";
import type { CommandRule, ReplicatedTable, TableKind } from "./replicated_table.ts";
import { SessionTable } from "./session_table.ts";
import type { Tables } from "./command_executor.ts";

/**
 * The built-in tables of protocol 1, in snapshot order. This list never grows: new tables are
 * extensions, passed to {@linkcode TableRegistry}.
 */
const FIRST_TABLES: readonly TableKind[] = [
  REPLICATED_KEYS,
  REPLICATED_LEASES,
  REPLICATED_LOCKS,
  REPLICATED_SESSIONS,
];

const NAME_SHAPE = /^[a-z][a-z0-9-]{0,63}$/;

/** A type of command that this version knows. */
export interface KnownCommand {
  /** How it is proposed and validated. */
  readonly rule: CommandRule;
  /** The extension table that its log entries name; `undefined` for built-in commands. */
  readonly further: string | undefined;
  /** The index of its table in `StateTables.all`. */
  readonly index: number;
}

/** The replicated tables of this version, and which of them each command belongs to. */
export class TableRegistry {
  readonly #kinds: readonly TableKind[];
  readonly #commands = new Map<unknown, KnownCommand>();
  readonly #places = new Map<unknown, CarriedPlaces>();
  readonly #sections = new Set<string>();
  /** The names of the extension tables, which nodes advertise to each other. */
  readonly further: readonly string[];
  /** Where any command takes large values as `EncodedJson`. */
  readonly carried: CarriedPaths;

  /**
   * Registers the built-in tables, then the extension tables in `further`.
   *
   * @throws {TypeError} for a duplicate name, command or section, a command without its table's
   * prefix, or an extension table without a section.
   */
  constructor(further: readonly TableKind[] = []) {
    this.#kinds = [...FIRST_TABLES, ...further];
    this.further = further.map(({ name }) => name);
    for (const [place, kind] of this.#kinds.entries()) this.#register(kind, place);
    const rules = this.#kinds.flatMap(({ commands }) => Object.values(commands));
    this.carried = [...new Set(rules.flatMap(({ carried }) => carried ?? []))];
  }

  /** Looks up a command type. */
  find(type: unknown): KnownCommand | undefined {
    return this.#commands.get(type);
  }

  /** A command in which only the values that its own rule takes as `EncodedJson` are unparsed. */
  readable<Data>(data: Data): Data {
    const type = isJsonObject(data) ? data["type"] : undefined;
    return plainExcept(data, this.#places.get(type)) as Data;
  }

  /**
   * Finds a command's table and validates it, identically on every replica that has the table.
   *
   * @param further the extension table that the entry names. An unknown command that names none was
   * invented by a client and missed by the leader, and every version refuses it.
   * @throws {ClusterError} `NEWER_CLUSTER` if this version lacks the named table.
   */
  parse(data: unknown, further: string | undefined): KnownCommand | CommandError {
    const type = isJsonObject(data) ? data["type"] : undefined;
    const found = this.#commands.get(type);
    const known = found?.further === further ? found : undefined;
    if (further !== undefined && known === undefined) {
      throw newerCluster(`an entry "${String(type).slice(0, 64)}" of its table "${further}"`);
    }
    if (!isJsonObject(data)) return bad("A command must be an object");
    const error = checkNumber(data, known?.rule);
    if (error !== undefined) return error;
    if (known === undefined) return bad(`Unknown command "${String(type).slice(0, 64)}"`);
    return known.rule.parse(data) ?? known;
  }

  /** Empty tables for a new state. */
  make(): StateTables {
    return new StateTables(this.#kinds);
  }

  #register({ name, sections, commands }: TableKind, place: number): void {
    const further = place < FIRST_TABLES.length ? undefined : name;
    if (!NAME_SHAPE.test(name)) throw new TypeError(`Invalid name of a table: "${name}"`);
    if (this.#kinds.findIndex((kind) => kind.name === name) !== place) {
      throw new TypeError(`Two replicated tables are named "${name}"`);
    }
    if (sections.length === 0 && further !== undefined) {
      // Snapshots would not show that the table was used, so a node without it would not stop.
      throw new TypeError(
        `The table "${name}" has no section in snapshots: give it one, even if empty`,
      );
    }
    for (const section of sections) {
      if (this.#sections.has(section)) {
        throw new TypeError(`Two tables have a section "${section}"`);
      }
      this.#sections.add(section);
    }
    for (const [type, rule] of Object.entries(commands)) {
      if (further !== undefined && !type.startsWith(`${name}-`)) {
        throw new TypeError(`The command "${type}" must start with its table's prefix, "${name}-"`);
      }
      if (this.#commands.has(type)) throw new TypeError(`Two tables have a command "${type}"`);
      this.#commands.set(type, { rule, further, index: place });
      if (rule.carried?.length) this.#places.set(type, placesOf(rule.carried));
    }
  }
}

/** A registry of only the built-in tables. */
export const PROTOCOL_1_TABLES: TableRegistry = /* @__PURE__ */ new TableRegistry();

/** All tables of one state. */
export class StateTables implements Tables {
  readonly keys: KeySpace = new KeySpace();
  readonly leases: LeaseTable = new LeaseTable();
  readonly locks: LockTable = new LockTable();
  readonly sessions: SessionTable = new SessionTable();
  readonly blobs: Blobs = new Blobs();
  /** The tables in the order in which snapshots hold them. */
  readonly all: readonly { readonly kind: TableKind; readonly table: ReplicatedTable }[];
  /** The extension tables that were ever used. They appear in every later snapshot. */
  readonly used: Set<string> = new Set();
  /** Whether one of them is secret, which means that the cluster is secured. */
  hasSecrets = false;
  /** The tables that count against `STATE_BYTES`. */
  readonly #counted: readonly ReplicatedTable[];

  /** Empty tables of those kinds. */
  constructor(kinds: readonly TableKind[]) {
    this.all = kinds.map((kind) => ({ kind, table: kind.make(this) }));
    this.#counted = this.all.map(({ table }) => table).filter((table) => table.bytes !== undefined);
  }

  table(name: string): ReplicatedTable | undefined {
    return this.all.find(({ kind }) => kind.name === name)?.table;
  }

  /** Marks an extension table as used. */
  use(table: string): void {
    if (this.used.has(table)) return;
    this.used.add(table);
    this.hasSecrets ||= this.all.some(({ kind }) => kind.name === table && kind.isSecret === true);
  }

  get bytes(): number {
    let bytes = 0;
    for (const table of this.#counted) bytes += table.bytes ?? 0;
    return bytes;
  }
}

/**
 * The fatal error for a committed entry or table (`what`) that this version does not know. If the
 * node continued, its replica would diverge.
 */
export function newerCluster(what: string): ClusterError {
  return new ClusterError(
    "NEWER_CLUSTER",
    `The cluster is newer than this node: it has ${what}, which this version of ` +
      "Muster does not know; start this node with the version that the others have",
  );
}

function checkNumber(data: JsonObject, rule: CommandRule | undefined): CommandError | undefined {
  const { session, sequence, acknowledged } = data;
  if (rule?.isRepeatable === true) {
    return sequence === undefined ? undefined : bad(`"${data["type"]}" takes no sequence`);
  }
  if (session === undefined && sequence === undefined) return undefined;
  if (!isInteger(session, 1) || !isInteger(sequence, 1)) {
    return bad("A session and a sequence must both be given, as integers from 1");
  }
  if (acknowledged === undefined || isInteger(acknowledged, 1, sequence)) return undefined;
  return bad("The acknowledged number must not exceed the sequence");
}
