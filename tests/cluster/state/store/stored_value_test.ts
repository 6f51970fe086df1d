import { assert, assertEquals } from "@std/assert";
import {
  carriedJson,
  EncodedJson,
  encodeJson,
  type Json,
  MESSAGE_DEPTH,
} from "../../../../lib/base/core/mod.ts";
import { VALUE_BYTES, VALUE_DEPTH } from "../../../../lib/cluster/state/store/limits.ts";
import { State } from "../../../../lib/cluster/state/store/mod.ts";
import { HAS_RELEASES, LAST_RELEASE, mainOf } from "../../../support/release.ts";

const LONG = 'é抹😀"\n\u0001'.repeat(100);
const nested = (levels: number): Json => levels === 0 ? LONG : [nested(levels - 1)];

const VALUES: readonly Json[] = [
  5,
  "x".repeat(1_021),
  "x".repeat(1_022),
  `${LONG}😀`,
  `${LONG}～`,
  `${LONG}\ud800`,
  { a: LONG, b: [0.1, 1e21, null] },
  { b: [0.1, 1e21, null], a: LONG },
  { a: LONG, b: [0.2, 1e21, null] },
  // These fields are also those of an `EncodedJson`.
  { text: JSON.stringify(`${LONG}😀`), depth: 0 },
  nested(VALUE_DEPTH),
  nested(VALUE_DEPTH + 1),
];

/** The form in which a replica gets a value. */
type Form = (value: Json) => unknown;

const parsed: Form = (value) => value;
const carried: Form = (value) => carriedJson(JSON.stringify(value), MESSAGE_DEPTH) ?? value;

/** Puts a value, and compares it with every other in every way. */
function* commandsFor(value: Json, form: Form): Generator<object> {
  yield { type: "put", key: "k", value: form(value) };
  for (const other of VALUES) {
    for (const operator of ["=", "!=", "<", ">"]) {
      yield {
        type: "transaction",
        if: [{ key: "k", target: "value", operator, operand: form(other) }],
      };
    }
    yield { type: "cas", key: "k", expect: { value: form(other) }, value: form(value) };
  }
  yield {
    type: "transaction",
    then: [{ type: "put", key: "t", value: form(value) }, { type: "list", prefix: "" }],
  };
  // These places take no carried value, so the state parses it.
  yield { type: "put", key: form(value), value: 1 };
  yield { type: "cas", key: "k", expect: form(value), value: 1 };
}

/** All that a replica answers and counts. With `restarts`, it reloads its snapshot as text. */
function transcriptOf(Class: typeof State, form: Form, restarts = false): string[] {
  let state = new Class();
  const lines: string[] = [];
  const apply = (command: object) => {
    const index = state.appliedIndex + 1;
    const { outcome } = state.apply(index, { ...command, session: 1, sequence: index });
    lines.push(JSON.stringify([outcome, state.status()]));
  };
  state.apply(1, { type: "session-open", ttlMs: 60_000 });
  for (const value of VALUES) {
    const [put, ...others] = commandsFor(value, form);
    apply(put!);
    if (restarts) state = Class.restore(JSON.parse(encodeJson([...state.snapshot()])));
    others.forEach(apply);
    lines.push(JSON.stringify([state.get("k"), state.history({ prefix: "" }, 1, 1_000)]));
  }
  for (const bytes of [VALUE_BYTES, VALUE_BYTES + 1]) {
    const value = "é".repeat(100) + "x".repeat(bytes - 202);
    apply({ type: "put", key: "limit", value: form(value) });
  }
  return [...lines, JSON.stringify([...state.snapshot()]), state.digest()];
}

function assertSameLines(actual: readonly string[], expected: readonly string[]): void {
  expected.forEach((line, at) => assertEquals(actual[at], line, `line ${at}`));
}

Deno.test("replicas agree whether they get values parsed, as text, or from a snapshot", () => {
  const expected = transcriptOf(State, parsed);
  for (const seen of ['"succeeded":true', '"succeeded":false', "TOO_LARGE", "bounded depth"]) {
    assert(expected.some((line) => line.includes(seen)), seen);
  }
  assertSameLines(transcriptOf(State, carried), expected);
  assertSameLines(transcriptOf(State, carried, true), expected);
  assertSameLines(transcriptOf(State, parsed, true), expected);
});

Deno.test({
  name: "a replica that keeps values as text agrees with the last release",
  ignore: !HAS_RELEASES,
  async fn() {
    const main = await mainOf(LAST_RELEASE);
    const released = await import(main.replace(/main\.ts$/, "lib/cluster/state/store/mod.ts"));
    assertSameLines(transcriptOf(State, carried, true), transcriptOf(released.State, parsed));
  },
});

Deno.test("a large value is kept as text however it came, and shared if it came as text", () => {
  const state = new State();
  const text = carried(LONG);
  state.apply(1, { type: "put", key: "carried", value: text });
  state.apply(2, { type: "put", key: "parsed", value: LONG });
  const valueOf = (of: State, key: string): unknown => {
    const read = of.get(key);
    return read.ok && read.result.entry?.value;
  };
  assert(valueOf(state, "carried") === text);
  assert(valueOf(state, "parsed") instanceof EncodedJson);
  const restored = State.restore(JSON.parse(encodeJson([...state.snapshot()])));
  assert(valueOf(restored, "carried") instanceof EncodedJson);
});
