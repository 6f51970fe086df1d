import { assertEquals } from "@std/assert";
import { ReportedCounts } from "../../../lib/cluster/consensus/copies.ts";
import type { LeaderInfo } from "../../../lib/cluster/consensus/leader_info.ts";

/** What a master says of a term, and of so many copies if it says that. */
function viewOf(leader: string, term: number, copies?: number): LeaderInfo {
  const counts = copies === undefined ? {} : { counts: { copies, disks: copies } };
  return { leader, term, voters: [leader], learners: [], ...counts };
}

Deno.test("reported counts apply to their master and term, until a later report", () => {
  const told = new ReportedCounts();
  assertEquals(told.of(viewOf("a", 2)), undefined);
  told.receive(viewOf("a", 2, 3));
  assertEquals(told.of(viewOf("a", 2)), { copies: 3, disks: 3 });
  assertEquals([told.of(viewOf("b", 2)), told.of(viewOf("a", 3))], [undefined, undefined]);
  // Neither an older term nor a word without numbers takes it back.
  told.receive(viewOf("b", 1, 1));
  told.receive(viewOf("b", 3));
  assertEquals(told.of(viewOf("a", 2))?.copies, 3);
  told.receive(viewOf("a", 2, 2));
  assertEquals([told.of(viewOf("a", 2))?.copies, told.isTwice("a"), told.isTwice("b")], [
    2,
    true,
    false,
  ]);
});

Deno.test("counts update the view only if they changed and come from the known master", () => {
  const told = new ReportedCounts();
  const news = (said: LeaderInfo, known: LeaderInfo) => told.updateView(said, known)?.counts;
  assertEquals(news(viewOf("a", 1, 2), viewOf("a", 1)), { copies: 2, disks: 2 });
  assertEquals(news(viewOf("a", 1, 2), viewOf("a", 1, 2)), undefined);
  assertEquals(news(viewOf("a", 1, 1), viewOf("a", 1, 2)), { copies: 1, disks: 1 });
  assertEquals(news(viewOf("a", 1), viewOf("a", 1, 2)), undefined);
  assertEquals(news(viewOf("b", 1, 1), viewOf("a", 1, 2)), undefined);
  assertEquals(news(viewOf("a", 2, 1), viewOf("a", 1, 2)), undefined);
  const disks = { ...viewOf("a", 1), counts: { copies: 2, disks: 1 } };
  assertEquals(news(disks, viewOf("a", 1, 2)), disks.counts);
});
