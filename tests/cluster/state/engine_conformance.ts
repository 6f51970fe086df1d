import { assert, assertEquals } from "@std/assert";
import { kvClientOf, resultOf } from "../../../lib/cluster/state/mod.ts";
import { KEY_CHECKS } from "./conformance/keys.ts";
import { LEASE_CHECKS } from "./conformance/leases_and_locks.ts";
import { WATCH_CHECKS } from "./conformance/watches.ts";
import type { Checks, EnginesUnderTest } from "./engines_under_test.ts";

/**
 * Holds an engine to what every engine of the shared state promises. Its revisions may have gaps,
 * and lease ids and tokens be any numbers.
 *
 * @param ignore whether what it needs is not there, as its name says then.
 */
export function engineConformance(
  name: string,
  make: () => Promise<EnginesUnderTest>,
  ignore = false,
): void {
  Deno.test(`the state as any engine keeps it: ${name}`, { ignore }, async (test) => {
    await using engines = await make();
    let count = 0;
    const checks = { ...KEY_CHECKS, ...LEASE_CHECKS, ...WATCH_CHECKS, ...LAST_CHECK };
    for (const [promise, check] of Object.entries(checks)) {
      await test.step(promise, () => check(engines, `conformance/${++count}/`));
    }
  });
}

/** It forgets what the others read. */
const LAST_CHECK: Checks = {
  async "a forgotten revision says from where to go on"({ first, second }, prefix) {
    const kv = kvClientOf(first);
    const { revision: old } = await kv.put(`${prefix}a`, 0);
    const { revision } = await kv.put(`${prefix}a`, 1);
    resultOf(await first.apply({ type: "compact", revision }));
    const read = await first.get({ op: "get", key: `${prefix}a`, revision: old });
    const watched = await second.watch({ op: "watch", prefix, fromRevision: old });
    for (const answer of [read, watched]) {
      assert(!answer.ok);
      assertEquals([answer.error.code, answer.error.details?.["revision"]], [
        "COMPACTED",
        revision,
      ]);
    }
  },
};
