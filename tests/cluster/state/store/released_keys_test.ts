import { assert, assertEquals } from "@std/assert";
import { randomBelow, SeededRandom } from "../../../../lib/base/core/mod.ts";
import { State, Watches } from "../../../../lib/cluster/state/store/mod.ts";
import { HAS_RELEASES, LAST_RELEASE, mainOf } from "../../../support/release.ts";

const PREFIXES = ["", "a", "a/", "a/1", "a/27", "b/", "c"];

/** Much faster than a deep comparison, and it checks the order of fields too. */
function assertSameJson(actual: unknown, expected: unknown, what: string) {
  assert(JSON.stringify(actual) === JSON.stringify(expected), what);
}

Deno.test({
  name: "bulk deletes and deferred sweeps leave the same state as the last release has",
  ignore: !HAS_RELEASES,
  async fn() {
    const released = await import(
      (await mainOf(LAST_RELEASE)).replace(/main\.ts$/, "lib/cluster/state/store/mod.ts")
    );
    const random = new SeededRandom(Number(Deno.args[0] ?? 1));
    const below = (limit: number) => randomBelow(random, limit);
    const key = () => `${"aab"[below(3)]}/${below(2_000)}`;
    const prefix = () => PREFIXES[below(PREFIXES.length)]!;
    const theirs: State = new released.State();
    let ours = new State();
    const seen = { bulkDeletes: 0, unswept: 0 };

    const apply = (command: object) => {
      const selectors = [{ key: key() }, { prefix: prefix() }];
      const [actual, expected] = [ours, theirs].map((state) => {
        const watches = new Watches(state);
        for (const [id, selector] of selectors.entries()) watches.add(String(id), selector);
        const { outcome, events, bulkDeletes } = state.apply(state.appliedIndex + 1, command);
        seen.bulkDeletes += bulkDeletes?.length ?? 0;
        return [outcome, state.status(), watches.feed(events, bulkDeletes).sort()];
      });
      assertEquals(actual, expected);
    };
    const recent = () => Math.max(ours.compactedRevision, ours.revision - below(3) ** 3);
    const compareReads = () => {
      const [k, p, revision, skip, bytes] = [
        key(),
        prefix(),
        recent(),
        below(2) * below(1_500),
        below(1e6),
      ];
      const [actual, expected] = [ours, theirs].map((state) => [
        state.get(k, { revision }),
        state.list(p, { revision, limit: 50 }),
        state.history({ key: k }, revision, 10, skip),
        state.history({ prefix: p }, revision, 10, skip),
        state.revisionLeaving(bytes),
        state.lease(1),
      ]);
      assertSameJson(actual, expected, `reads at ${revision}`);
    };

    apply({ type: "lease-grant", ttlMs: 10_000 });
    apply({ type: "lock-acquire", name: "reserved", lease: 1 });
    for (let round = 0; round < 30; round++) {
      // Read only at the end of the round, after more deletes, compactions and sweeps.
      const snapshots = [ours.snapshot(), theirs.snapshot()] as const;
      for (let batches = below(40); batches > 0; batches--) {
        const lease = below(10) === 0 ? { lease: 1 } : {};
        const keys = [...new Set(Array.from({ length: 128 }, key))];
        apply({
          type: "transaction",
          then: keys.map((key) => ({ type: "put", key, value: round, ...lease })),
        });
      }
      const deletion = () => ({
        type: "delete",
        ...below(3) ? { prefix: prefix() } : { key: key() },
      });
      const list = { type: "list", prefix: "", limit: 5 };
      apply({
        type: "transaction",
        then: [...Array.from({ length: 1 + below(4) }, deletion), list],
      });
      for (let step = 0; step < 3; step++) {
        if (below(4) === 0) apply({ type: "compact", revision: recent() });
        if (below(2) === 0) apply({ type: "put", key: key(), value: null });
        if (below(4) === 0) ours.sweeper.sweep();
        seen.unswept += Number(ours.sweeper.needsSweep);
        compareReads();
      }
      assertSameJson([...snapshots[0]], [...snapshots[1]], `the snapshot of round ${round}`);
      if (round % 10 === 5) ours = State.restore(theirs.snapshot());
    }
    assert(seen.bulkDeletes > 5 && seen.unswept > 5, JSON.stringify(seen));
  },
});
