import { assertEquals, assertMatch } from "@std/assert";
import type { ClusterError, LinkFailure, Message, NodeId } from "../../../lib/base/core/mod.ts";
import { type JoinPlan, joinRound } from "../../../lib/cluster/bootstrap/join_round.ts";
import { joinCluster, noCluster } from "../../../lib/cluster/bootstrap/join.ts";
import { rejoinCluster } from "../../../lib/cluster/bootstrap/rejoin.ts";
import type { FakeLink } from "../../support/fake_link.ts";
import { type House, idOf, STEP_MS, Street } from "../../support/street.ts";

const REFUSED: LinkFailure = { kind: "refused", message: "nothing listens there" };
const OWN_LIFE = idOf(51);

function planOf(street: Street, attempted: JoinPlan["attempted"] = () => {}): JoinPlan {
  return {
    id: idOf(50) as NodeId,
    life: OWN_LIFE,
    addresses: street.addresses,
    hello: { type: "hello" },
    request: () => ({ type: "join", id: 1 }),
    admitted: () => {},
    isOver: () => false,
    attempted,
    otherwise: "found",
  };
}

function refuse(code: string, details?: Message["details"], retryable = false): House {
  const said = { type: "refuse", code, message: `said ${code}`, retryable };
  return { afterMs: 10, says: details === undefined ? said : { ...said, details } } as House;
}

Deno.test("each reply to a join is classified for the next attempt", async () => {
  const nobody = (reason: string, isCertain: boolean) => ({
    outcome: "no-answer",
    reason,
    isCertain,
  });
  const self = nobody("that is this node itself", true);
  const table: [house: House, answer: unknown][] = [
    [REFUSED, nobody("nothing listens there", true)],
    [{ kind: "unreachable", message: "m", isNameUnknown: true }, {
      outcome: "no-answer",
      reason: "m",
      isCertain: false,
      isBusy: true,
    }],
    [{ kind: "unreachable", message: "m" }, nobody("m", false)],
    [{ kind: "unpermitted", message: "m" }, { outcome: "not-asked", reason: "m" }],
    // The same process, an older one that does not tell its life, and what nobody says.
    [refuse("SELF", { life: OWN_LIFE }), self],
    [refuse("SELF", { life: 5 }), self],
    [refuse("SELF"), self],
    [refuse("NOT_A_MEMBER", undefined, true), { outcome: "not-yet", reason: "said NOT_A_MEMBER" }],
    [refuse("NOT_A_MEMBER", { node: "x", founds: false }, true), {
      outcome: "not-yet",
      reason: "said NOT_A_MEMBER",
      joining: { node: "x", founds: false },
    }],
    [refuse("NOT_A_MEMBER", { node: "x", founds: "no" }, true), {
      outcome: "not-yet",
      reason: "said NOT_A_MEMBER",
    }],
  ];
  for (const [house, answer] of table) {
    const street = new Street([house]);
    const [answers] = await street.comesTo(
      joinRound(street.ports, planOf(street), { withinMs: 1_000 }),
    );
    assertEquals(answers as unknown[], [answer], JSON.stringify(house));
  }
});

Deno.test("finding this node's id in another process ends the join", async () => {
  const twin = refuse("SELF", { life: idOf(52) });
  const street = new Street([twin, REFUSED]);
  const [answers] = await street.comesTo(
    joinRound(street.ports, planOf(street), { withinMs: 1_000 }),
  );
  assertEquals(answers.length, 1);
  const [answer] = answers;
  assertEquals(
    answer?.outcome === "refused" && [answer.error.code, answer.error.details],
    ["RUNS_ELSEWHERE", { node: idOf(50), address: "10.0.0.0:8001" }],
  );
});

Deno.test("a round with no addresses ends at once, and sets no timer", async () => {
  const street = new Street([]);
  assertEquals(await street.comesTo(joinRound(street.ports, planOf(street), { withinMs: 1_000 })), [
    [],
    STEP_MS,
  ]);
  assertEquals(street.clock.due, []);
});

Deno.test("a finished round leaves no timer, dial or connection but the one it joined over", async () => {
  const member: House = { afterMs: 10 };
  // One refuses and is to be dialled again, two welcome, one is silent, one is not dialled yet.
  const street = new Street([REFUSED, member, member, "silent", "silent"]);
  const isLast = () => street.dialled.some(([house]) => house === 3);
  await street.comesTo(joinRound(street.ports, planOf(street), { withinMs: 4_000 }), (link) => {
    if (link === street.links.get(1) && isLast()) link.receive({ type: "joined" });
  });
  assertEquals([...street.links].map(([house, { isClosed }]) => [house, isClosed]), [
    [1, false],
    [2, true],
  ]);
  assertEquals([street.dialled.some(([house]) => house === 4), street.clock.due], [false, []]);
  // Nor when its time is over while a member is asked.
  const slow = new Street([member]);
  const [answers, at] = await slow.comesTo(
    joinRound(slow.ports, planOf(slow), { withinMs: 1_000 }),
  );
  assertEquals([answers[0]?.outcome, at], ["no-answer", 1_000]);
  assertEquals([slow.links.get(0)?.isClosed, slow.clock.due], [true, []]);
});

Deno.test("a member that welcomed this node and went before it was asked is not asked any more", async () => {
  const street = new Street([{ afterMs: 10 }, { afterMs: 10 }, { afterMs: 10 }]);
  const asked: number[] = [];
  const numberOf = (link: FakeLink) => [...street.links].find(([, each]) => each === link)?.[0];
  const round = joinRound(street.ports, planOf(street), { withinMs: 4_000 });
  const [answers, at] = await street.comesTo(round, (link) => {
    const number = numberOf(link) as number;
    for (const { type } of link.take()) if (type === "join") asked.push(number);
    if (number === 1) link.end({ kind: "closed", message: "it goes" });
    if (number === 0 && street.links.size === 3) {
      const notYet = { code: "NOT_A_MEMBER", message: "not yet", retryable: true };
      link.receive({ type: "error", id: 1, ...notYet });
    }
    if (number === 2 && asked.includes(2)) link.receive({ type: "joined" });
  });
  assertEquals(asked, [0, 2]);
  assertEquals(answers.map(({ outcome }) => outcome), ["not-yet", "no-answer", "joined"]);
  // Nobody waited for an answer of the one that was gone.
  assertEquals(at < 2_000, true, `${at} ms`);
});

/**
 * What becomes of a return, whose addresses are these first and those later; and how often each is
 * dialled.
 */
async function returnTo(
  first: House,
  later: House | "company",
  isOneOfSeveral = false,
): Promise<[string, number]> {
  const houses: House[] = [first];
  const street = new Street(houses);
  const { attempted: _, isOver: __, otherwise: ___, ...plan } = planOf(street);
  const rejoining = rejoinCluster(street.ports, {
    ...plan,
    self: "10.0.0.9:8001",
    signal: new AbortController().signal,
    isOneOfSeveral,
    attempted: () => {},
    hasCompany: () => {
      if (later !== "company") houses[0] = later;
      return later === "company";
    },
  });
  const rejoined = rejoining.then(() => "over", ({ code }: ClusterError) => code as string);
  const [what] = await street.comesTo(rejoined, (link) => {
    if (link.take().some(({ type }) => type === "join")) link.receive({ type: "joined" });
  });
  return [what, street.dialled.length];
}

Deno.test("a restarted node retries while no member answers, and stops at a permanent refusal", async () => {
  const denied: LinkFailure = { kind: "unpermitted", message: "--allow-net" };
  const member: House = { afterMs: 10 };
  const table: [first: House, later: House | "company", comes: [string, number]][] = [
    [member, "company", ["over", 1]],
    [REFUSED, member, ["over", 2]],
    [denied, member, ["over", 2]],
    [REFUSED, "company", ["over", 1]],
    [refuse("REMOVED"), member, ["REMOVED", 1]],
    [REFUSED, refuse("OTHER_CLUSTER"), ["OTHER_CLUSTER", 2]],
  ];
  for (const [first, later, comes] of table) {
    assertEquals(await returnTo(first, later), comes, JSON.stringify([first, later]));
  }
});

Deno.test("a foreign cluster at a listed address is not fatal if the node's own members appear", async () => {
  for (const code of ["OTHER_CLUSTER", "WRONG_AUTHORITY"] as const) {
    assertEquals(await returnTo(refuse(code), "company", true), ["over", 1]);
    const [alone, asked] = await returnTo(refuse(code), refuse(code), true);
    assertEquals([alone, asked > 5], [code, true], `${asked}`);
  }
  assertEquals(await returnTo(refuse("REMOVED"), "company", true), ["REMOVED", 1]);
});

Deno.test("a member that welcomes and does not answer the join in its time is busy", async () => {
  const street = new Street([{ afterMs: 10 }]);
  const [answers] = await street.comesTo(
    joinRound(street.ports, planOf(street), { withinMs: 60_000, patienceMs: 1_000 }),
  );
  const reason = "no answer to the join within 1000 ms";
  assertEquals<unknown>(answers, [
    { outcome: "no-answer", reason, isCertain: false, isBusy: true },
  ]);
});

Deno.test("a node that accepted only in the last moment of a round is not reported as busy", async () => {
  const street = new Street([{ afterMs: 0, thinksMs: 1_000 }]);
  const [answers] = await street.comesTo(joinRound(street.ports, planOf(street), { withinMs: 50 }));
  const reason =
    "it accepted the connection but sent nothing for 50 ms: it is overloaded or hung, or is not Muster";
  assertEquals(answers as unknown[], [{ outcome: "no-answer", reason, isCertain: false }]);
});

Deno.test("while one hangs, a member that begins to listen is found all the same", async () => {
  const houses: House[] = ["silent", REFUSED];
  const street = new Street(houses);
  street.clock.setTimer(4_000, () => houses[1] = { afterMs: 10 });
  const round = joinRound(street.ports, planOf(street), { withinMs: 60_000, patienceMs: 20_000 });
  const [answers, at] = await street.comesTo(round, (link) => {
    if (link.take().some(({ type }) => type === "join")) link.receive({ type: "joined" });
  });
  assertEquals(answers.map(({ outcome }) => outcome), ["joined"]);
  assertEquals(at < 6_000, true, `${at} ms`);
});

/** Takes the connection, and says nothing for so long. */
const busyFor = (thinksMs: number): House => ({ afterMs: 0, thinksMs });

/** What comes of a join through these, when, and what was told of it: when, of whom and what. */
async function joinThrough(houses: House[], otherwise: JoinPlan["otherwise"]) {
  const street = new Street(houses);
  // The machine has run for a while.
  const begunAt = 5_000;
  street.clock.time = begunAt;
  const told: [at: number, address: string, message: string][] = [];
  const plan = planOf(street, (address, _, message) => {
    told.push([street.clock.now() - begunAt, address, message]);
  });
  const joining = joinCluster(street.ports, { ...plan, otherwise });
  const [isJoined, at] = await street.comesTo(joining, (link) => {
    if (link.take().some(({ type }) => type === "join")) link.receive({ type: "joined" });
  });
  return { isJoined, at: at - begunAt, told };
}

Deno.test("a silent address is reported within seconds, and the join fails after a minute", async () => {
  const { isJoined, at, told } = await joinThrough([busyFor(600_000)], "fail");
  assertEquals([isJoined, Math.round(at / 1_000)], [false, 60]);
  const early = told.filter(([when]) => when < 10_000);
  assertEquals(early.map(([, address]) => address), Array(3).fill("10.0.0.0:8001"));
  assertEquals(early[1]?.[2], "it may be a busy member; retrying for up to 58 s");
  // The last look was short: what is told is the whole time.
  const [, , last = ""] = told.at(-1) ?? [];
  assertMatch(
    last,
    /^it accepted the connection but sent nothing for (?:59|60)\d{3} ms: it is overloaded or hung/,
  );
});

Deno.test("no cluster is created while an address may be a busy member", async () => {
  const table: [houses: House[], isJoined: boolean, seconds: number][] = [
    [[busyFor(600_000)], false, 60],
    [[REFUSED, busyFor(600_000)], false, 60],
    // It answers when it is given more time than at first.
    [[busyFor(7_000)], true, 14],
    // These are no members.
    [[REFUSED], false, 0],
    [["silent"], false, 2],
    [[refuse("BAD_MESSAGE")], false, 0],
  ];
  for (const [houses, isJoined, seconds] of table) {
    const came = await joinThrough(houses, "found");
    const text = JSON.stringify([houses, came.told]);
    assertEquals([came.isJoined, Math.round(came.at / 1_000)], [isJoined, seconds], text);
  }
});

Deno.test("of two would-be founders with a silent address, one creates the cluster after a minute", async () => {
  const other = (node: number): House =>
    refuse("NOT_A_MEMBER", { node: idOf(node), founds: true }, true);
  const first = await joinThrough([busyFor(600_000), other(70)], "found");
  assertEquals([first.isJoined, Math.round(first.at / 1_000)], [false, 60]);
  const houses = [busyFor(600_000), other(30)];
  const second = joinThrough(houses, "found");
  const failure = await second.then(() => undefined, (error: ClusterError) => error);
  assertEquals(failure?.code, "NO_CLUSTER");
  assertMatch(failure?.message ?? "", /within (?:6[7-9]|70)\d{3} ms/);
});

Deno.test("a forbidden address is reported, and prevents creating a cluster", async () => {
  const denied: House = { kind: "unpermitted", message: "--allow-net" };
  const where = "10.0.0.0:8001 (--allow-net)";
  const table: [houses: House[], otherwise: JoinPlan["otherwise"], comes: string][] = [
    [[denied], "fail", `Cannot connect to ${where}`],
    [[denied], "found", `Cannot tell whether there is a cluster at ${where}`],
    [[denied, REFUSED], "found", `Cannot tell whether there is a cluster at ${where}`],
    [[denied, REFUSED], "fail", "nobody lets it in"],
  ];
  for (const [houses, otherwise, comes] of table) {
    const joining = joinThrough(houses, otherwise)
      .then(({ isJoined }) => isJoined ? "it is in" : "nobody lets it in");
    assertEquals(await joining.catch(({ message }: ClusterError) => message), comes);
  }
});

Deno.test("a node that gets into no cluster says what it tried, and where it was before", () => {
  const table: [tried: [string, string][], former: string[], words: RegExp][] = [
    [[], [], /^No member address was given to join through; specify a running member/],
    [[["a:1", "refused"]], [], /^No cluster answered at a:1 \(refused\); specify a running member/],
    [[], ["b:1", "c:1"], /through; the cluster that this node left is at b:1, c:1; specify/],
  ];
  for (const [tried, former, words] of table) {
    assertMatch(noCluster([], new Map(tried), former).message, words);
  }
});
