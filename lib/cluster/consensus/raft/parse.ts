import { badRequest } from "../../../base/core/mod.ts";
import {
  array,
  boolean,
  expect,
  faultOf,
  integer,
  nonEmptyString,
  number,
  oneOf,
  openObject,
  refined,
  type Shape,
  unchecked,
} from "../../../base/core/shapes/mod.ts";
import { APPEND_ENTRIES, CONFIG_NODES } from "./limits.ts";
import type { SnapshotMeta } from "./entry.ts";
import { CONSENSUS_MESSAGE_TYPES, type ConsensusMessage } from "./messages.ts";

/** A validated value, or the reason why it is invalid. */
export type Parsed<T> = { ok: true; value: T } | { ok: false; reason: string };

/** The most table names in a reply, and the longest name. */
const TABLES = 64;
const TABLE_CHARACTERS = 64;
/** The longest node id. A UUID has 36 characters; here ids are only compared. */
const ID_CHARACTERS = 64;

const whole = integer(0);
const id = nonEmptyString(ID_CHARACTERS);
const ids = array(id, CONFIG_NODES);
const table = nonEmptyString(TABLE_CHARACTERS);

const config = refined(
  openObject({ voters: ids, learners: ids }, {
    memory: ids,
    vacant: expect<true>("true", (value) => value === true),
  }),
  ({ voters, learners, memory = [] }) => {
    const all = [...voters, ...learners];
    if (all.length > CONFIG_NODES) throw badRequest(`config has over ${CONFIG_NODES} nodes`);
    if (new Set(all).size !== all.length || new Set(memory).size !== memory.length) {
      throw badRequest("config names a node twice");
    }
    if (!memory.every((node) => all.includes(node))) {
      throw badRequest("config lists an unknown node in memory");
    }
  },
);

const entry = refined(
  openObject(
    { index: whole, term: integer(1), type: oneOf("noop", "command", "config"), data: unchecked() },
    { table },
  ),
  ({ type, data, table }) => {
    if (table !== undefined && type !== "command") throw badRequest("only a command has a table");
    if (type === "config") config(data, "config");
  },
);

const append = refined(
  openObject({
    term: whole,
    previousIndex: whole,
    previousTerm: whole,
    entries: array(entry, APPEND_ENTRIES),
    commit: whole,
    round: whole,
    sentAt: number,
  }, { life: id, held: whole, slowest: whole, electionTimeoutMs: whole }),
  ({ term: leaderTerm, previousIndex, previousTerm, entries }) => {
    let last = { index: previousIndex, term: previousTerm };
    for (const next of entries) {
      if (next.index !== last.index + 1 || next.term < last.term) {
        throw badRequest(`entry ${last.index + 1} does not follow its predecessor`);
      }
      last = next;
    }
    if (last.term > leaderTerm) throw badRequest(`entry ${last.index} is past the leader's term`);
  },
);

const HEAD = openObject({ type: oneOf(...CONSENSUS_MESSAGE_TYPES), term: whole });
const MESSAGES: Readonly<Record<ConsensusMessage["type"], Shape>> = {
  "vote-request": openObject({
    pre: boolean,
    lastIndex: whole,
    lastTerm: whole,
    transfer: boolean,
  }),
  vote: openObject({ pre: boolean, granted: boolean }),
  append,
  appended: openObject(
    { ok: boolean, index: whole, hintIndex: whole, hintTerm: whole, round: whole, sentAt: number },
    { tables: array(table, TABLES), received: whole },
  ),
  "timeout-now": unchecked(),
  "read-request": openObject({ read: whole }),
  "read-reply": openObject({ read: whole, ok: boolean, index: whole }),
};
const SNAPSHOT = openObject({ index: whole, term: whole, config });

/** Validates a Raft message. Never throws. */
export function parseConsensusMessage(given: unknown): Parsed<ConsensusMessage> {
  const value = given as ConsensusMessage;
  const reason = faultOf(HEAD, given, "message") ??
    faultOf(MESSAGES[value.type], given, value.type);
  return reason === undefined ? { ok: true, value } : { ok: false, reason };
}

/** Validates the metadata of a received snapshot. Never throws. */
export function parseSnapshotMeta(given: unknown): Parsed<SnapshotMeta> {
  const reason = faultOf(SNAPSHOT, given, "snapshot");
  return reason === undefined ? { ok: true, value: given as SnapshotMeta } : { ok: false, reason };
}
