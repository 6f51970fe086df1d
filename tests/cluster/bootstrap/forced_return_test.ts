import { assertEquals, assertStringIncludes } from "@std/assert";
import type { ClusterError } from "../../../lib/base/core/mod.ts";
import { forceWhereLost } from "../../../lib/cluster/bootstrap/forced_return.ts";
import type { FakeLink } from "../../support/fake_link.ts";
import { idOf, Street } from "../../support/street.ts";

const VOTERS = [1, 2, 3, 4, 5].map(idOf);
const FORCED = idOf(1);
/** The log of the node that is forced ends so. */
const [LAST_INDEX, LAST_TERM] = [20, 3];

/** Forces a voter of five where only the second is left, whose log ends there. */
async function forcedBeside(end: object): Promise<string> {
  const street = new Street(["silent", { kind: "refused", message: "no" }, { afterMs: 0 }]);
  const config = { type: "config", data: { voters: VOTERS, learners: [] } };
  const entries = [{ index: LAST_INDEX, term: LAST_TERM, ...config }];
  const store = {
    load: () => ({ term: 9, entries }),
    latestSnapshot: () => undefined,
    persist: () => {},
  };
  const self = { id: FORCED, name: "node1", address: "10.0.0.1:8001" };
  const forcing = forceWhereLost(
    { ports: street.ports, store } as never,
    { self, life: "a", engine: "embedded" } as never,
    { cluster: idOf(99), members: [{ address: "10.0.0.2:8001" }] },
    { forceNewCluster: true, join: [] },
    {} as never,
  );
  const answer = { type: "joined", id: 1, cluster: idOf(99), master: null, term: 9, members: [] };
  const answered = new Set<FakeLink>();
  const [outcome] = await street.comesTo(
    forcing.then(() => "forced", (error: ClusterError) => error.message),
    (link) => {
      if (answered.has(link) || !link.sent.some(({ type }) => type === "join")) return;
      answered.add(link);
      link.receive({ ...answer, voters: VOTERS, learners: [], ...end });
    },
  );
  return outcome;
}

Deno.test("a node is not forced beside one that has later writes, which is named", async () => {
  const later = await forcedBeside({ lastIndex: LAST_INDEX + 1, lastTerm: LAST_TERM });
  assertStringIncludes(later, "node2 (10.0.0.2:8001) has newer writes than this node");
  assertStringIncludes(await forcedBeside({ lastIndex: 1, lastTerm: LAST_TERM + 1 }), "newer");
  const others = [{ lastIndex: LAST_INDEX, lastTerm: LAST_TERM }, { lastIndex: 99, lastTerm: 2 }];
  for (const end of [...others, {}]) assertEquals(await forcedBeside(end), "forced");
});
