import { assertEquals, assertRejects } from "@std/assert";
import {
  askMembers,
  quorumReadMs,
  type SurveyAccess,
} from "../../../../lib/messaging/client/surveys/mod.ts";
import {
  ASKED_MS,
  MEMBERS_ASKED,
  QUORUM_READ_MS,
  WAN_QUORUM_READ_MS,
} from "../../../../lib/messaging/client/surveys/limits.ts";
import { ClusterError } from "../../../../lib/base/core/mod.ts";

/** Asks through a member that lists others by name, each in a state. */
function accessTo(states: Readonly<Record<string, string>>, timeoutMs = 1_000): SurveyAccess {
  const members = Object.entries(states)
    .map(([name, state]) => ({ id: `id of ${name}`, name, address: `${name}:1`, state }));
  return { timeoutMs, ask: () => Promise.resolve({ members }), client: undefined as never };
}

Deno.test("a survey queries the live members, or the named one in any state", async () => {
  const states = { eve: "alive", bob: "suspect", ida: "dead", kim: "left", "42": "guest" };
  const access = accessTo(states);
  const ask = ({ name }: { name: string }) => Promise.resolve(`I am ${name}`);
  const namesOf = async (node?: string) => {
    const { answers, silent } = await askMembers(access, node, ask);
    assertEquals(silent, []);
    return answers.map(({ member, answer }) => answer === `I am ${member.name}` && member.name);
  };
  assertEquals([await namesOf(), await namesOf("ida")], [["bob", "eve"], ["ida"]]);
  const unknown = await assertRejects(() => namesOf("zoe"), ClusterError);
  assertEquals(unknown.code, "UNKNOWN_MEMBER");
});

Deno.test("a survey limits each member's timeout and its own concurrency", async () => {
  const names = Array.from({ length: MEMBERS_ASKED + 6 }, (_, at) => [`n${at}`, "alive"]);
  for (const [timeoutMs, each] of [[ASKED_MS - 1, ASKED_MS - 1], [ASKED_MS + 1, ASKED_MS]]) {
    let [underWay, most] = [0, 0];
    const times = new Set<number>();
    const access = accessTo(Object.fromEntries(names), timeoutMs);
    await askMembers(access, undefined, async (_, timeoutMs) => {
      most = Math.max(most, ++underWay);
      times.add(timeoutMs);
      await Promise.resolve();
      underWay--;
    });
    assertEquals([[...times], most], [[each], MEMBERS_ASKED]);
  }
});

Deno.test("a majority that is far apart has longer to answer", () => {
  assertEquals(["wan", "lan", undefined].map(quorumReadMs), [
    WAN_QUORUM_READ_MS,
    QUORUM_READ_MS,
    QUORUM_READ_MS,
  ]);
});
