import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { DEPLOYS_TAG } from "../../../../lib/hosting/apps/protocol/mod.ts";
import {
  clusterStatusTable,
  type CountedStatus,
} from "../../../../lib/cli/commands/status/command.ts";
import { idOf } from "../../../support/street.ts";
import { answering, membersAnswer, refusal, runWith } from "../../played_member.ts";
import { heads } from "../../terminal/heads.ts";
import { painted, tonesIn } from "../../terminal/tones.ts";

const MEMBERS = membersAnswer({ ada: "alive", bob: "alive", eve: "dead", tom: "left" });
// A member that left for good has no vote.
Object.assign((MEMBERS as { members: object[] }).members[3]!, { role: "member" });

/** Members that say how they are, and not what they count. */
function answers(members: object = MEMBERS) {
  return answering({
    members,
    status: (_, { member }) => ({
      ...{ version: `1.${member}`, term: 3, health: member, uptimeMs: 61_000 * (member + 1) },
      consensus: { appliedIndex: 50 - member, lag: { bob: 2 } },
    }),
    "muster.metrics": refusal("TIMEOUT", "it is busy"),
  });
}

Deno.test("status --cluster has a row for each member, as it sees itself", async () => {
  const others = [{ afterMs: 10 }];
  const { code, out } = await runWith(["status", "--cluster"], answers(), { others });
  const table = [
    "NAME  ADDRESS        STATE  ROLE    VERSION  TERM  APPLIED  LAG  HEALTH  UPTIME  CALLS/S  " +
    "MEMORY  NOTE",
    "ada   10.0.0.0:8001  alive  master  1.0         3       50    0       0    1m1s        -  " +
    "     -",
    "bob   10.0.0.1:8001  alive  voter   1.1         3       49    2       1    2m2s        -  " +
    "     -",
    "eve   10.0.0.2:8001  dead   voter   -           -        -    -       -       -        -  " +
    "     -  it is dead, and was not asked",
  ];
  // The dead are no failure of the look.
  assertEquals([code, out.split("\n")], [0, table]);
  const silent = await runWith(["status", "--cluster", "--timeout", "900ms"], answers(), {
    others: ["silent"],
  });
  assertEquals(silent.code, 1);
  assertMatch(silent.out, /^bob .* no answer within 870 ms$/m);
  const leaderless = { ...MEMBERS, master: null };
  const without = await runWith(["status", "--cluster"], answers(leaderless), { others });
  assertEquals(without.out.split("\n").slice(0, 1), ["There is no master"]);
  const person = { others, isTerminal: true, columns: 200 };
  const shown = await runWith(["status", "--cluster"], answers(leaderless), person);
  assertEquals(shown.out.split("\n").length, 6);
});

Deno.test("status --cluster --json says of each member what it is, and null for what is not known", async () => {
  const others = [{ afterMs: 10 }];
  const { out } = await runWith(["status", "--cluster", "--json"], answers(), { others });
  const { master, term, health, members } = JSON.parse(out);
  assertEquals([master, term, health.level], [idOf(0), 3, "doubtful"]);
  const [ada, , eve] = members;
  assertEquals([ada.lag, ada.error, eve.version, eve.numbers], [0, null, null, null]);
});

Deno.test("status reports backups, and claims none only if it knows", async () => {
  const members = membersAnswer({ ada: "alive" }) as { members: object[] };
  Object.assign(members.members[0]!, { tags: { [DEPLOYS_TAG]: "true" } });
  const lists = {
    releases: [],
    members: [],
    placement: [],
    risks: [],
    privatePorts: [],
    sites: [],
  };
  const cluster = (backups?: object, live: number | null = 1) =>
    answering({
      members,
      status: backups ? { security: {} } : {},
      "muster.metrics": { body: {} },
      "muster.apps": { body: { apps: [{ name: "shop", live, ...lists, notes: [] }] } },
      "muster.alerts-report": { body: { channels: [{ name: "team" }], since: {}, silences: [] } },
      ...backups && { "muster.backups": backups },
    });
  const volumes = [
    { app: "shop", name: "data", backedUpAt: 9_000 },
    { app: "shop", name: "new", backedUpAt: null },
    { app: "shop", name: "cache", backedUpAt: null, leftOut: "perMember" },
  ];
  const faults = [{ kind: "note", text: "Backups", reason: "Partial" }];
  const body = { now: 70_000, settings: {}, completeAt: 5_000, volumes, faults };
  const ages = "Last complete backup: 1m5s ago\n  shop/data: 1m1s ago\n  shop/new: none\n" +
    "  shop/cache: left out (perMember)\n";
  const { out } = await runWith(["status", "--verbose"], cluster({ body }));
  assertStringIncludes(out, ages);
  assertStringIncludes(out, "Advice:\n  Backups: Partial: muster backups list");
  const json = JSON.parse((await runWith(["status", "--json"], cluster({ body }))).out);
  assertEquals([json.problems, json.backups], [[], body]);
  const said = async (...args: Parameters<typeof cluster>) =>
    (await runWith(["status"], cluster(...args))).out;
  const failed = refusal("FAILED", "ada is busy");
  assertMatch(await said(), /^Backups +off +they need a secured cluster/m);
  assertMatch(await said(failed), /^Needs attention:\n {2}Cannot check backups: ada is busy/m);
  assertEquals(/backup/i.test(await said(undefined, null)), false);
});

Deno.test("status prints the overview also in a pipe, and counters only with --verbose", async () => {
  for (const isTerminal of [true, false]) {
    for (const flags of [[], ["--verbose"]]) {
      const { code, out, err } = await runWith(["status", ...flags], answers(), { isTerminal });
      assertEquals([code, err, out.includes("appliedIndex=50")], [0, "", flags.length > 0]);
      assertMatch(out, /There are 3 problems.*eve is down.*HOST/s);
    }
  }
});

const ROW: CountedStatus = {
  ...{ id: "1", name: "ada", address: "10.0.0.1:8001", state: "alive", role: "master" },
  ...{ version: "1.0", term: 3, appliedIndex: 50, lag: 0, health: 0, uptimeMs: 61_000 },
  ...{ error: null, numbers: null },
};

Deno.test("a narrow terminal drops a member's state, lag and error last", () => {
  const numbers = { callsPerSecond: 12.34, residentBytes: 64.25 * 2 ** 20 };
  const rows = [{ ...ROW, numbers: numbers as CountedStatus["numbers"] }, {
    ...{ ...ROW, name: "bob", role: "voter", state: "suspect", error: "no answer" },
  }];
  const [, first] = clusterStatusTable(rows, (_, text) => text).split("\n");
  assertEquals(first?.split(/ +/).slice(-4), ["0", "1m1s", "12", "64M"]);
  assertEquals(heads((paint) => clusterStatusTable(rows, paint)), [
    "NAME ADDRESS STATE ROLE VERSION TERM APPLIED LAG HEALTH UPTIME CALLS/S MEMORY NOTE",
    "NAME ADDRESS STATE ROLE VERSION APPLIED LAG HEALTH UPTIME CALLS/S MEMORY NOTE",
    "NAME ADDRESS STATE ROLE VERSION LAG HEALTH UPTIME CALLS/S MEMORY NOTE",
    "NAME ADDRESS STATE ROLE LAG HEALTH UPTIME CALLS/S MEMORY NOTE",
    "NAME ADDRESS STATE ROLE LAG UPTIME CALLS/S MEMORY NOTE",
    "NAME ADDRESS STATE ROLE LAG UPTIME CALLS/S NOTE",
    "NAME STATE ROLE LAG UPTIME CALLS/S NOTE",
    "NAME STATE ROLE LAG UPTIME NOTE",
    "NAME STATE ROLE LAG NOTE",
    "NAME STATE ROLE NOTE",
    "NAME STATE NOTE",
  ]);
  assertEquals(tonesIn([clusterStatusTable(rows, painted())]), [
    ...["good: alive", "name: master", "doubtful: suspect", "bad: no answer"],
  ]);
});
