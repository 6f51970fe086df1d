import { assertEquals } from "@std/assert";
import { type Message, Signal } from "../../../lib/base/core/mod.ts";
import type { MembershipService } from "../../../lib/cluster/membership/mod.ts";
import type { Member, MemberEvent } from "../../../lib/cluster/membership/swim/mod.ts";
import type { NodeContext } from "../../../lib/base/part/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { ConsensusService } from "../../../lib/cluster/consensus/consensus_service.ts";
import { type LeaderInfo, leadershipMessage } from "../../../lib/cluster/consensus/leader_info.ts";
import { VoterNames } from "../../../lib/cluster/consensus/voter_names.ts";
import { MemoryStore } from "../../../lib/cluster/consensus/memory_store.ts";
import { ReplicatedState } from "../../support/replicated_state.ts";
import { Connection, type PeerPool, Router } from "../../../lib/base/transport/mod.ts";
import { FakeLink } from "../../support/fake_link.ts";

const PORTS = systemPorts();
const [SELF, OTHER] = [PORTS.ids.next(), PORTS.ids.next()];

/**
 * What governs at one of two members that founds, or was told of the leadership; what it sends to
 * the other, and the reasons of all changes of who leads.
 */
function governed(told?: LeaderInfo) {
  const member = (id: string) =>
    [SELF, OTHER].includes(id)
      ? { id, name: id, state: "alive", isSelf: id === SELF } as Member
      : undefined;
  const changes: string[] = [];
  const sent: Message[] = [];
  const memberChanges: Signal<[Pick<MemberEvent, "member" | "previous">]> = new Signal();
  const membership = {
    cluster: undefined as string | undefined,
    onChange: memberChanges,
    members: () => [SELF, OTHER].map(member) as Member[],
    member,
    record: member,
    send: (_to: string, message: Message) => void sent.push(message),
    broadcast: () => {},
  } as unknown as MembershipService;
  const context = { id: SELF, ports: PORTS, store: new MemoryStore(), events: { emit: () => {} } };
  const governance = new ConsensusService(
    context as unknown as NodeContext,
    "local",
    new VoterNames(),
    membership,
    { flush: () => {} } as PeerPool,
    () => Promise.reject(new Error("nobody is asked")),
    { mayVote: () => true, isLeftBelieved: true },
  );
  governance.onChange.subscribe((_view, _previous, reason) => void changes.push(reason));
  governance.attach(new ReplicatedState());
  if (told !== undefined) governance.expect(told);
  governance.joined({ cluster: PORTS.ids.next(), isFounder: told === undefined });
  const changed = (isBack: boolean) =>
    memberChanges.emit({ member: member(OTHER) as Member, previous: isBack ? "dead" : "alive" });
  const router = new Router();
  router.register(governance);
  const other = { role: "member", node: OTHER, channel: "control" } as const;
  const connection = new Connection(new FakeLink(), other, router);
  return { governance, membership, changed, changes, sent, connection };
}

Deno.test("a master that stepped down ignores outdated reports that it leads", () => {
  const deposed = { leader: undefined, term: 1, voters: [SELF, OTHER], learners: [] };
  const { governance, changes, connection } = governed(deposed);
  const tell = (leader: string, term: number) =>
    connection.message(leadershipMessage({ ...deposed, leader, term }));
  tell(SELF, 1);
  tell(SELF, 2);
  assertEquals([governance.leader, changes], [undefined, []]);
  tell(OTHER, 2);
  assertEquals([governance.leader, changes], [OTHER, ["announced by the master"]]);
  governance.stop();
});

Deno.test("a new learner uses the reported voters until its own log has a configuration", async () => {
  const told = { leader: OTHER, term: 1, voters: [OTHER], learners: [SELF] };
  const { governance, changes, connection } = governed(told);
  // Its log is empty: it hears who leads, and can take no entry yet.
  const append = { term: 1, previousIndex: 5, previousTerm: 1, entries: [], commit: 5 };
  connection.message({ type: "append", ...append, round: 1, sentAt: 0 });
  await Promise.resolve();
  assertEquals([governance.view, changes], [told, []]);
  governance.stop();
});

Deno.test("a master announces itself to a member that returns from the dead or reconnects", () => {
  const { governance, changed, sent, connection } = governed();
  sent.length = 0;
  const told = leadershipMessage(governance.view);
  assertEquals([told["master"], told["copies"]], [SELF, 1]);
  // Whoever was only suspected was told all along.
  changed(false);
  assertEquals(sent, []);
  changed(true);
  assertEquals(sent.splice(0), [told]);
  governance.link(OTHER, "link-made");
  assertEquals(sent.splice(0), [told]);
  connection.message({ type: "master-query", master: SELF, term: 1 });
  assertEquals(sent, [told]);
  governance.stop();
});

Deno.test("a former master denies that it leads, in the term that it is asked about", () => {
  const view = { leader: undefined, term: 7, voters: [SELF, OTHER], learners: [] };
  const { governance, changed, sent, connection } = governed(view);
  const ask = (query: Record<string, unknown>) =>
    connection.message({ type: "master-query", ...query });
  changed(true);
  governance.link(OTHER, "link-made");
  ask({});
  ask({ master: OTHER, term: 5 });
  ask({ master: SELF, term: "5" });
  assertEquals(sent, []);
  ask({ master: SELF, term: 5 });
  // In its own term nobody led: whoever leads an earlier one would not be believed any more.
  assertEquals(sent, [leadershipMessage({ ...view, term: 5 })]);
  governance.stop();
  const asker = governed({ ...view, leader: OTHER, term: 5, counts: { copies: 2, disks: 2 } });
  asker.connection.message(sent[0] as Message);
  assertEquals([asker.governance.leader, asker.governance.counts], [undefined, undefined]);
  asker.governance.stop();
});

Deno.test("a Raft follower takes counts from the master's announcement, and ignores repeats", async () => {
  const told = { leader: OTHER, term: 1, voters: [OTHER], learners: [SELF] };
  const { governance, changes, connection } = governed({
    ...told,
    counts: { copies: 1, disks: 1 },
  });
  const config = { index: 1, term: 1, type: "config", data: { voters: [OTHER], learners: [SELF] } };
  const append = { term: 1, previousIndex: 0, previousTerm: 0, entries: [config], commit: 1 };
  connection.message({ type: "append", ...append, round: 1, sentAt: 0 });
  await Promise.resolve();
  changes.length = 0;
  for (const copies of [2, 2, 1, 1]) {
    const view = { ...told, counts: { copies, disks: copies } };
    connection.message(leadershipMessage(view));
    assertEquals(governance.counts, view.counts);
  }
  assertEquals(changes, ["announced by the master", "announced by the master"]);
  governance.stop();
});

Deno.test("status shows the log position only for a member with a copy of the state", () => {
  const told = { leader: OTHER, term: 4, voters: [OTHER], learners: [] };
  const founder = governed();
  const guest = governed(told);
  const seen = ({ governance, membership }: typeof founder) => {
    const before = governance.status();
    Object.assign(membership, { cluster: "c" });
    const metrics = new Map([...governance.metrics()].map(([name, value]) => [name, value]));
    const numbers = ["muster_is_master", "muster_term", "muster_quorum", "muster_commit_index"]
      .map((name) => metrics.get(name));
    return [before, governance.status()?.["role"], ...numbers];
  };
  assertEquals(seen(founder), [null, "leader", 1, 1, 1, 1]);
  assertEquals(seen(guest), [null, "member", 0, 4, 1, undefined]);
  assertEquals([founder.governance.replicas(), guest.governance.replicas()], [[SELF], [OTHER]]);
  assertEquals([founder.governance.hasCopy(), guest.governance.hasCopy()], [true, true]);
  for (const { governance } of [founder, guest]) governance.stop();
});

Deno.test("a non-member's master reports are ignored, and its queries unanswered", () => {
  const view = { leader: undefined, term: 1, voters: [SELF, OTHER], learners: [] };
  const { governance, changes, sent } = governed(view);
  const stranger = PORTS.ids.next();
  const word = leadershipMessage({ ...view, leader: OTHER, term: 2 });
  governance.leaderTold(stranger, word);
  governance.leaderTold(OTHER, { ...word, term: "2" });
  assertEquals([governance.leader, changes], [undefined, []]);
  governance.leaderTold(OTHER, word);
  assertEquals([governance.leader, changes.length], [OTHER, 1]);
  const changed = [...governance.metrics()].find(([name]) =>
    name === "muster_master_changes_total"
  );
  assertEquals(changed?.[1], 1);
  const { messages } = governance;
  for (const member of [stranger, OTHER]) {
    messages["master-query"]?.receive({ member } as never, { type: "master-query" }, 0);
  }
  assertEquals(sent.length, 1);
  governance.stop();
});
