import { assert, assertEquals } from "@std/assert";
import { readMembersView } from "../../../lib/base/wire/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { LocalCluster } from "../../support/local_cluster.ts";

/** Milliseconds for an answer on a busy machine. */
const ANSWER_MS = 5_000;

Deno.test("any member reports since when the master has led, and its predecessor", async () => {
  await using cluster = new LocalCluster();
  const [ada, bob, eve] = await cluster.start("ada", "bob", "eve");
  assert(ada !== undefined && bob !== undefined && eve !== undefined);
  const client = await cluster.client(eve);
  const view = readMembersView(await client.request({ type: "members" }, ANSWER_MS));
  const since = Date.parse(view.masterSince ?? "");
  assert(Math.abs(Date.now() - since) < 60_000, `${view.masterSince}`);

  const isVoter = () => ada.members.some(({ id, role }) => id === bob.id && role === "voter");
  await eventually("bob votes", isVoter, [ada]);
  assertEquals(await ada.transfer("bob"), bob.id);
  await eventually("all know that bob leads", () => eve.master === bob.id, [eve]);
  const why = await client.request({ type: "why", node: "master" }, ANSWER_MS);
  const { recordedBy, member, predecessor, events } = why as unknown as {
    recordedBy: string;
    member: { name: string };
    predecessor: { member: { name: string } };
    events: { master: string | null; name: string | null }[];
  };
  assertEquals([recordedBy, member.name, predecessor.member.name], ["bob", "bob", "ada"]);
  for (const { master, name } of events) assertEquals(name === null, master === null);
});
