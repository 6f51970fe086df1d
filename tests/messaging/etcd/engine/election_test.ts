import { assertEquals } from "@std/assert";
import { Election, type ElectionInput } from "../../../../lib/messaging/etcd/engine/election.ts";

/** An election whose inputs and effects are lines, so that a test reads as what happened. */
class Told {
  readonly election: Election = new Election("a");
  now = 0;

  /** What comes of an input: `campaign`, `release`, or who leads in which term. */
  hear(input: ElectionInput, after = 0): string[] {
    this.now += after;
    return this.election.handle(this.now, input).map((effect) =>
      effect.type === "tell"
        ? `${effect.view.leader ?? "nobody"} in ${effect.view.term}: ${effect.reason}`
        : effect.type
    );
  }

  see(revision: number, master?: [id: string, term: number], next?: string | null): string[] {
    const [id, term] = master ?? [];
    const seen = id === undefined || term === undefined ? undefined : { id, term };
    return this.hear({ type: "seen", revision, master: seen, next });
  }
}

Deno.test("a standing node campaigns once it sees that there is no master", () => {
  const told = new Told();
  assertEquals(told.hear({ type: "stand" }), []);
  assertEquals(told.see(5), ["campaign"]);
  assertEquals(told.see(6), []);
  assertEquals(told.hear({ type: "elected", term: 7 }), ["a in 7: etcd has no other master"]);
  assertEquals(told.see(7, ["a", 7]), []);
});

Deno.test("a node that is not standing, or has retired, does not campaign", () => {
  const told = new Told();
  assertEquals([told.see(4), told.election.view], [[], { leader: undefined, term: 0 }]);
  assertEquals(told.hear({ type: "retire" }), []);
  told.hear({ type: "stand" });
  assertEquals(told.hear({ type: "tick" }, told.election.nextDeadline()), ["campaign"]);
  told.hear({ type: "retire" });
  assertEquals(told.hear({ type: "elected", term: 7 }), ["release"]);
  assertEquals([told.see(8), told.election.nextDeadline()], [[], undefined]);
});

Deno.test("every new term is reported, even with the same master", () => {
  const told = new Told();
  assertEquals(told.see(5, ["b", 5]), ["b in 5: reported by etcd"]);
  assertEquals(told.see(6, ["b", 5]), []);
  assertEquals(told.see(9, ["b", 9]), ["b in 9: reported by etcd"]);
  assertEquals(told.see(10), ["nobody in 9: its lease ended"]);
});

Deno.test("a master whose lease may have expired steps down, and waits until its key is gone", () => {
  const told = new Told();
  told.hear({ type: "stand" });
  told.see(5);
  told.hear({ type: "elected", term: 7 });
  told.see(7, ["a", 7]);
  assertEquals(told.hear({ type: "lost" }), [
    "release",
    "nobody in 7: it could not keep its lease alive",
  ]);
  assertEquals(told.see(9), ["campaign"]);
});

Deno.test("keys read before a term do not end it, and keys read after it do", () => {
  const told = new Told();
  told.hear({ type: "stand" });
  told.see(5);
  told.hear({ type: "elected", term: 9 });
  assertEquals(told.see(8, ["b", 6]), []);
  assertEquals(told.see(10, ["b", 10]), ["release", "b in 10: its key in etcd is gone"]);
});

Deno.test("a late campaign reply is ignored if another node already leads", () => {
  const told = new Told();
  told.hear({ type: "stand" });
  told.see(5);
  told.see(12, ["b", 11]);
  assertEquals(told.hear({ type: "elected", term: 7 }), ["release"]);
  assertEquals(told.election.view, { leader: "b", term: 11 });
});

Deno.test("a named successor gets a head start", () => {
  const [named, other] = [new Told(), new Told()];
  for (const [told, next] of [[named, "a"], [other, "c"]] as const) {
    told.hear({ type: "stand" });
    told.see(5, ["b", 5]);
    told.see(6, ["b", 5], next);
  }
  assertEquals(named.see(7), ["nobody in 5: it handed leadership over", "campaign"]);
  assertEquals(other.see(7), ["nobody in 5: it handed leadership over"]);
  assertEquals(other.hear({ type: "tick" }, other.election.nextDeadline()), ["campaign"]);
});

Deno.test("a node that was not elected tries again, unless the keys name another", () => {
  const told = new Told();
  told.hear({ type: "stand" });
  told.see(5);
  assertEquals(told.hear({ type: "defeated" }), []);
  assertEquals(told.hear({ type: "tick" }, told.election.nextDeadline()), ["campaign"]);
  told.see(8, ["b", 8]);
  told.hear({ type: "defeated" });
  assertEquals(told.election.nextDeadline(), undefined);
});

Deno.test("without etcd the leader is unknown, except to a master with a valid lease", () => {
  const told = new Told();
  told.see(5, ["b", 5]);
  assertEquals(told.hear({ type: "blind" }), [
    "nobody in 5: etcd has been unresponsive for too long",
  ]);
  told.hear({ type: "stand" });
  told.see(6);
  told.hear({ type: "elected", term: 7 });
  assertEquals(told.hear({ type: "blind" }), []);
  assertEquals(told.hear({ type: "retire" }), [
    "release",
    "nobody in 7: it handed leadership over",
  ]);
  assertEquals(told.see(8), []);
});
