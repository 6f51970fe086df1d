import { assertEquals } from "@std/assert";
import { Seekers } from "../../../lib/cluster/bootstrap/seekers.ts";
import { JOIN_BUSY_MS, SEEKERS } from "../../../lib/cluster/bootstrap/limits.ts";
import { DIAL_MS, OCCUPANT_REDIAL_MS, sleep } from "../../../lib/base/core/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { idOf } from "../../support/street.ts";

Deno.test("a member that keeps dialling but never answers is waited for once", async () => {
  const clock = new ManualClock();
  const seekers = new Seekers(clock, () => false);
  const address = "10.0.0.7:8001";
  const call = () => {
    seekers.receive({ cluster: idOf(1), node: { id: idOf(7), address } } as never);
    clock.setTimer(OCCUPANT_REDIAL_MS, call);
  };
  call();
  const tries: string[] = [];
  let isIn: boolean | undefined;
  void seekers.joinThrough(0, new AbortController().signal, async ([dialled], isFirst) => {
    tries.push(`${dialled?.host} ${isFirst}`);
    await sleep(clock, isFirst ? JOIN_BUSY_MS : DIAL_MS);
    return false;
  }).then((outcome) => isIn = outcome);
  while (isIn === undefined && clock.now() < 10 * JOIN_BUSY_MS) {
    clock.advance(clock.now() + 1_000);
    await new Promise((resolve) => setTimeout(resolve, 0));
  }
  assertEquals([isIn, tries], [false, ["10.0.0.7 true", "10.0.0.7 false"]]);
});

/** Seekers of a node that names others or does not, and what has one of that number dial it. */
function seekersOf(namesOthers = false) {
  const clock = new ManualClock();
  const seekers = new Seekers(clock, () => namesOthers);
  const call = (number: number, more: object = {}) => {
    const node = { id: idOf(number), address: `10.0.0.${number}:8001` };
    seekers.receive({ cluster: idOf(99), node, ...more } as never);
  };
  return { clock, seekers, call };
}

Deno.test("only cluster members count as seekers, and former fellows only if no other address is listed", () => {
  const table: [more: object, namesOthers: boolean, counts: boolean, passedBy: number][] = [
    [{}, true, true, 0],
    [{ cluster: undefined }, false, false, 0],
    [{ node: undefined }, false, false, 0],
    [{ leftInOrder: true }, false, true, 0],
    [{ leftInOrder: true }, true, false, 1],
  ];
  for (const [more, namesOthers, counts, passedBy] of table) {
    const { seekers, call } = seekersOf(namesOthers);
    call(1, more);
    const text = JSON.stringify([more, namesOthers]);
    assertEquals([seekers.areThere, seekers.passedBy.size], [counts, passedBy], text);
  }
});

Deno.test("seekers are remembered up to a limit, and each is returned once", async () => {
  const { clock, seekers, call } = seekersOf(true);
  for (let number = 0; number < SEEKERS + 2; number++) {
    call(number);
    call(number, { leftInOrder: true });
  }
  const { signal } = new AbortController();
  assertEquals(seekers.passedBy.size, SEEKERS);
  assertEquals([(await seekers.next(500, signal)).length, clock.due], [SEEKERS, []]);
  const waiting = seekers.next(500, signal);
  assertEquals(clock.due, [500]);
  call(3);
  assertEquals([(await waiting).map(({ host }) => host), clock.due], [["10.0.0.3"], []]);
  clock.time = 500;
  assertEquals([await seekers.next(500, signal), clock.due], [[], []]);
});

Deno.test("a node that is told to leave waits for no seeker, and joins through none", async () => {
  const { clock, seekers, call } = seekersOf();
  const over = new AbortController();
  const joining = seekers.joinThrough(500, over.signal, () => Promise.resolve(true));
  over.abort();
  assertEquals([await joining, clock.due], [false, []]);
  call(1);
  assertEquals(await seekers.joinThrough(500, over.signal, () => Promise.resolve(true)), false);
});
