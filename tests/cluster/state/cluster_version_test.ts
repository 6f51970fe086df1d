import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import {
  CLUSTER_VERSION,
  ClusterError,
  parseAddress,
  Signal,
  VERSION_TAG,
} from "../../../lib/base/core/mod.ts";
import type { FormerMember } from "../../../lib/cluster/bootstrap/mod.ts";
import { withFolderTag } from "../../../lib/cluster/consensus/mod.ts";
import { ClusterVersion } from "../../../lib/cluster/state/mod.ts";
import {
  State,
  TableRegistry,
  VERSION_TABLE,
  type VersionCommand,
  VersionTable,
} from "../../../lib/cluster/state/store/mod.ts";
import { WireClient } from "../../base/wire/wire_client.ts";
import { eventually } from "../../support/eventually.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { settle } from "../../support/settle.ts";

const PREVIOUS = CLUSTER_VERSION - 1;
const OLD = withFolderTag({}, true);
const NEW = { ...OLD, [VERSION_TAG]: `${CLUSTER_VERSION}` };

/** The part on ada, who is the master, beside the member grace. */
function besideGrace(fields: object, voters = ["ada", "grace"], absent: FormerMember[] = []) {
  const ada = { id: "ada", name: "ada", address: "a:1", state: "alive", tags: NEW };
  const grace = {
    id: "grace",
    name: "grace",
    address: "g:1",
    state: "alive",
    tags: OLD,
    ...fields,
  };
  const members = [ada, grace];
  const membership = {
    members: () => members,
    record: (id: string) => members.find((each) => each.id === id),
  };
  const consensus = {
    isLeading: true,
    leader: "ada",
    hasCopyHere: true,
    onLeading: new Signal<[boolean]>(),
    view: { voters, learners: [] },
    nameOf: (id: string) => id,
  };
  const copy = new VersionTable();
  const propose = (command: VersionCommand) => Promise.resolve(copy.apply(command));
  const call = (service: string): unknown =>
    consensus.leader === "ada"
      ? version.services[service]?.serve(null, {} as never)
      : Promise.reject(new ClusterError("UNKNOWN_SERVICE", service));
  const state = {
    table: () => ({ copy, read: () => Promise.resolve(copy), propose }),
    leaderCalls: { call },
  };
  const clock = new ManualClock();
  const parts = [{ ports: { clock } }, membership, consensus, state] as [
    never,
    never,
    never,
    never,
  ];
  const version = new ClusterVersion(...parts, () => absent);
  return { version, consensus, grace, clock };
}

Deno.test("the version rises only when no member could still run the previous release", async () => {
  const cases = [
    { grace: { tags: NEW }, behind: [] },
    { grace: { tags: NEW, state: "dead" }, behind: [] },
    { grace: {}, behind: ["grace"] },
    { grace: { state: "dead" }, behind: ["grace"] },
    { grace: { state: "left" }, behind: ["grace"] },
    { grace: { state: "left", removed: true }, behind: [] },
    { grace: { state: "left", name: "ada", address: "a:1" }, behind: [] },
    { grace: { state: "left", tags: withFolderTag({}, false) }, behind: [] },
    { grace: { tags: withFolderTag({}, false) }, behind: ["grace"] },
    { grace: { tags: NEW }, voters: ["ada", "alan"], behind: ["alan"] },
    { grace: { tags: NEW }, absent: [{ id: "alan", name: "alan" }], behind: ["alan"] },
    { grace: { tags: NEW }, absent: [{ id: "her first id", name: "grace" }], behind: [] },
  ];
  for (const { grace, voters, absent, behind } of cases) {
    const current = behind.length === 0 ? CLUSTER_VERSION : PREVIOUS;
    const { version } = besideGrace(grace, voters, absent);
    assertEquals(await version.read(), { current, behind }, JSON.stringify(grace));
  }
});

Deno.test("a feature is refused until the master has seen the last member's upgrade", async () => {
  const { version, consensus, grace, clock } = besideGrace({});
  consensus.onLeading.emit(true);
  await version.require(PREVIOUS, "An old feature");
  const advice = "A feature needs Muster 0.9.0 on every member: upgrade or remove grace";
  const ask = () => version.require(CLUSTER_VERSION, "A feature");
  const { code, details } = await assertRejects(ask, ClusterError, advice);
  assertEquals([code, details], ["NOT_READY", { missing: ["grace"] }]);
  consensus.leader = "grace";
  await assertRejects(ask, ClusterError, advice);
  assertEquals(version.status(), { current: PREVIOUS, behind: ["grace"] });

  grace.tags = NEW;
  await assertRejects(ask, ClusterError, "muster.version");
  clock.advance(1_000);
  await settle();
  assertEquals(version.status(), { current: CLUSTER_VERSION, behind: [] });
  await ask();
});

Deno.test("the version never falls, outlasts a snapshot, and stops a replica that is behind it", () => {
  const registry = new TableRegistry([VERSION_TABLE]);
  const state = new State(registry);
  // The previous release has no such table, and must read snapshots until the version rises.
  State.restore([...state.snapshot()], new TableRegistry());
  const raise = (version: unknown) =>
    state.apply(state.appliedIndex + 1, { type: "version-raise", version }, "version").outcome.ok;
  assertEquals([raise(CLUSTER_VERSION), raise(1), raise("10")], [true, true, false]);
  const chunks = JSON.stringify([...state.snapshot()]);
  const restored = State.restore(JSON.parse(chunks), registry).table("version") as VersionTable;
  assertEquals(restored.current, CLUSTER_VERSION);

  const later = chunks.replace(`[${CLUSTER_VERSION}]`, `[${CLUSTER_VERSION + 1}]`);
  const readers = [
    () => State.restore(JSON.parse(later), registry),
    () => raise(CLUSTER_VERSION + 1),
  ];
  for (const read of readers) assertEquals(assertThrows(read, ClusterError).code, "NEWER_CLUSTER");
});

Deno.test("once it has risen, no member admits the previous release", async () => {
  await using cluster = new LocalCluster();
  const ada = await cluster.found({ name: "ada" });
  const observer = await cluster.join(ada, { name: "grace", voter: false });
  const risen = JSON.stringify({ current: CLUSTER_VERSION, behind: [] });
  await eventually("it rises", () => JSON.stringify(ada.statusView()["clusterVersion"]) === risen);
  assertEquals(observer.statusView()["clusterVersion"], null);

  const node = { id: "01939fd0-0000-7000-8000-00000000000c", name: "old", address: "127.0.0.1:1" };
  const hello = { role: "member", node, version: PREVIOUS };
  const advice = "old runs Muster 0.8.0, and the cluster has been upgraded to 0.9.0";
  using refused = await WireClient.connect(parseAddress(ada.address).port);
  const refusal = await refused.ask({ type: "hello", protocol: 1, ...hello });
  assertEquals(refusal?.["message"], `${advice}: start it with that version`);
  using link = await WireClient.greet(parseAddress(observer.address).port, hello);
  const answer = await link.ask({
    type: "join",
    id: 1,
    member: { ...node, tags: {}, services: [] },
  });
  assertEquals([answer?.["code"], answer?.["retryable"]], ["NEWER_CLUSTER", false]);
  using again = await WireClient.connect(parseAddress(observer.address).port);
  assertEquals(
    (await again.ask({ type: "hello", protocol: 1, ...hello }))?.["code"],
    "NEWER_CLUSTER",
  );
});
