import { assert, assertEquals } from "@std/assert";
import {
  SESSION_RESULT_BYTES,
  SESSIONS,
  SESSIONS_RESULT_BYTES,
} from "../../../../lib/cluster/state/store/limits.ts";
import { SESSION_RESULTS } from "../../../../lib/base/core/mod.ts";
import type { Outcome } from "../../../../lib/cluster/state/store/mod.ts";
import { SessionTable } from "../../../../lib/cluster/state/store/session_table.ts";

const OUTCOME: Outcome = { ok: true, revision: 1, result: { type: "done", changed: true } };

Deno.test("what all sessions remember together is bounded, however many they are and however much each read", () => {
  const table = new SessionTable();
  for (let id = 1; id <= SESSIONS; id++) {
    const connection = table.add(id, 60_000, id);
    table.remember(connection, 1, OUTCOME, SESSION_RESULT_BYTES / 2);
    assert(table.bytes <= SESSIONS_RESULT_BYTES + SESSION_RESULT_BYTES, `${table.bytes} bytes`);
  }
});

Deno.test("sessions that keep too much together each keep their newest results", () => {
  const table = new SessionTable();
  const sessions = Array.from({ length: 128 }, (_, at) => table.add(at + 1, 60_000, at + 1));
  const bytes = 100_000;
  for (let sequence = 1; sequence <= 10; sequence++) {
    for (const connection of sessions) table.remember(connection, sequence, OUTCOME, bytes);
  }
  for (const { results, floor } of sessions) {
    // The last of ten, without a gap.
    assertEquals(
      [...results.keys()],
      Array.from({ length: 10 - floor }, (_, at) => floor + 1 + at),
    );
    assert(floor < 10, "the newest is kept");
  }
  assert(table.bytes <= SESSIONS_RESULT_BYTES + bytes, `${table.bytes} bytes`);
  for (const { id } of sessions) table.remove(id);
  assertEquals([table.size, table.bytes], [0, 0]);
});

Deno.test("acknowledged results are discarded and free their space", () => {
  const table = new SessionTable();
  const session = table.add(1, 60_000, 1);
  for (const sequence of [1, 2, 3, 4]) table.remember(session, sequence, OUTCOME, 1_000);
  const bytes = table.bytes / 4;
  table.acknowledge(session, 3);
  assertEquals([[...session.results.keys()], session.floor, table.bytes], [[3, 4], 2, 2 * bytes]);
  // An older word that comes late takes nothing back.
  table.acknowledge(session, 1);
  assertEquals([session.floor, table.bytes], [2, 2 * bytes]);
  table.acknowledge(session, 5);
  assertEquals([session.results.size, session.bytes, table.bytes], [0, 0, 0]);
});

Deno.test("a session keeps results up to its bounds, and drops no more than is over them", () => {
  const table = new SessionTable();
  const empty = table.add(1, 60_000, 1);
  table.remember(empty, 1, OUTCOME, 0);
  const quarter = SESSION_RESULT_BYTES / 4 - table.bytes;
  const large = table.add(2, 60_000, 2);
  for (let sequence = 1; sequence <= 5; sequence++) {
    table.remember(large, sequence, OUTCOME, quarter);
  }
  assertEquals([large.bytes, large.floor], [SESSION_RESULT_BYTES, 1]);
  const many = table.add(3, 60_000, 3);
  // They are dropped many at once, as soon as a few are too many.
  for (let sequence = 1; many.floor === 0; sequence++) table.remember(many, sequence, OUTCOME, 0);
  assertEquals(many.results.size, SESSION_RESULTS);
});

Deno.test("while there is room for all a session may keep its whole share, however many there are", () => {
  const table = new SessionTable();
  const session = table.add(1, 60_000, 1);
  for (let id = 2; id <= 1_000; id++) table.add(id, 60_000, id);
  const bytes = SESSION_RESULT_BYTES / 4 - 200;
  for (let sequence = 1; sequence <= 4; sequence++) {
    table.remember(session, sequence, OUTCOME, bytes);
  }
  assertEquals([session.results.size, session.floor], [4, 0]);
});

Deno.test("results are evicted in sequence order, not in the order applied", () => {
  const table = new SessionTable();
  const session = table.add(1, 60_000, 1);
  const third = SESSION_RESULT_BYTES / 3 - 200;
  for (const sequence of [3, 1, 2, 4]) table.remember(session, sequence, OUTCOME, third);
  assertEquals([[...session.results.keys()], session.floor], [[3, 2, 4], 1]);
});
