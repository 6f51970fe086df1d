import { assertEquals } from "@std/assert";
import { Progress } from "../../../../lib/cluster/consensus/raft/progress.ts";
import {
  APPEND_BYTES_IN_FLIGHT,
  APPENDS_IN_FLIGHT,
} from "../../../../lib/cluster/consensus/raft/limits.ts";

/** A follower in `replicate`, to which nothing is under way. */
function replicating(): Progress {
  const progress = new Progress(1, 0);
  progress.replicate();
  return progress;
}

Deno.test("the window is full at its number of appends, and one answer makes room", () => {
  const progress = replicating();
  for (let at = 1; at <= APPENDS_IN_FLIGHT; at++) {
    assertEquals(progress.hasRoom, true, `before append ${at}`);
    progress.sent(at, 1);
  }
  assertEquals(progress.hasRoom, false);
  progress.agreed(1);
  assertEquals(progress.hasRoom, true);
});

Deno.test("the window is full at its bytes, and has room again one byte below", () => {
  const progress = replicating();
  progress.sent(1, 1);
  progress.sent(2, APPEND_BYTES_IN_FLIGHT - 1);
  assertEquals(progress.hasRoom, false);
  progress.agreed(1);
  assertEquals(progress.hasRoom, true);
});

Deno.test("appends in flight at a disconnect do not occupy the next window", () => {
  const progress = replicating();
  const ways: [what: string, leave: () => void][] = [
    ["a broken link", () => progress.probe()],
    ["a snapshot", () => progress.awaitSnapshot(progress.next)],
  ];
  for (let time = 0; time < 10; time++) {
    for (const [what, leave] of ways) {
      progress.sent(progress.next, APPEND_BYTES_IN_FLIGHT);
      leave();
      progress.replicate();
      assertEquals(progress.hasRoom, true, `after ${what}, time ${time}`);
    }
  }
});

Deno.test("each state starts with nothing in flight", () => {
  const progress = new Progress(5, 0);
  const seen = () => {
    const { state, match, next, isProbing, pendingSnapshot } = progress;
    return [state, match, next, isProbing, pendingSnapshot];
  };
  assertEquals(seen(), ["probe", 0, 5, false, 0]);
  progress.agreed(3);
  assertEquals(seen(), ["probe", 3, 5, false, 0]);
  progress.agreed(7);
  assertEquals(seen(), ["probe", 7, 8, false, 0]);
  progress.isProbing = true;
  progress.awaitSnapshot(20);
  assertEquals(seen(), ["snapshot", 7, 8, false, 20]);
  progress.probe(21);
  assertEquals(seen(), ["probe", 7, 21, false, 0]);
  progress.replicate();
  assertEquals(seen(), ["replicate", 7, 8, false, 0]);
  progress.sent(12, 1);
  assertEquals(seen(), ["replicate", 7, 13, false, 0]);
  progress.probe();
  assertEquals(seen(), ["probe", 7, 8, false, 0]);
  // What agrees is not asked for again.
  progress.probe(2);
  assertEquals(seen(), ["probe", 7, 8, false, 0]);
  // An old answer takes nothing back.
  progress.agreed(1);
  assertEquals(seen(), ["probe", 7, 8, false, 0]);
});

Deno.test("an acknowledgement frees only the appends that it covers", () => {
  const progress = replicating();
  for (let at = 1; at <= APPENDS_IN_FLIGHT; at++) progress.sent(10 * at, 1);
  progress.agreed(9);
  assertEquals(progress.hasRoom, false);
  progress.agreed(20);
  progress.sent(9_999, 1);
  assertEquals(progress.hasRoom, true);
  progress.sent(9_999, 1);
  assertEquals(progress.hasRoom, false);
  // After a broken link none of them counts.
  progress.probe();
  progress.replicate();
  for (let at = 1; at < APPENDS_IN_FLIGHT; at++) progress.sent(at, 1);
  assertEquals(progress.hasRoom, true);
});
