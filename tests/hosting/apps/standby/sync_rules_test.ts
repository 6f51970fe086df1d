import { assert, assertEquals, assertStrictEquals, assertStringIncludes } from "@std/assert";
import type { AppRecord } from "../../../../lib/hosting/apps/records.ts";
import { STAYS_BEHIND_MS } from "../../../../lib/hosting/apps/standby/limits.ts";
import { ResponseGate } from "../../../../lib/hosting/apps/standby/member/response_gate.ts";
import type { HolderReport } from "../../../../lib/hosting/apps/standby/mod.ts";
import {
  afterGrant,
  afterReport,
  afterRound,
  beginSync,
  type StandbyObserved,
  standbyView,
  wantsRound,
} from "../../../../lib/hosting/apps/standby/rules/mod.ts";

const HOLDER = { id: "a", name: "ada" };
const STANDBY = { id: "g", name: "grace" };
const MARKER = { id: "v", epoch: 1 };
const VOLUMES = { db: { path: "db" }, files: { path: "files" } };
const REPORT: HolderReport = { app: "shop", hasCommands: false };

/** An application whose live release 1 waits, whose release 2 does not, and that is behind. */
function behind(changes: object = {}): AppRecord {
  return {
    name: "shop",
    version: 9,
    live: { release: 1 },
    releases: [true, false].map((wait, index) => ({
      number: index + 1,
      application: { volumes: VOLUMES, standby: { wait }, programs: {} },
    })),
    rollouts: [],
    volumes: { db: { ...MARKER, holder: HOLDER }, files: { ...MARKER, holder: HOLDER } },
    standby: {
      holder: HOLDER,
      member: STANDBY,
      volumes: { db: MARKER, files: MARKER },
      barrier: 5,
      hasRound: true,
      isEligible: true,
    },
    ...changes,
  } as unknown as AppRecord;
}

function problemOf(record: AppRecord, report = REPORT): string | undefined {
  const host = () => ({ isPresent: true });
  const observed = { report, silentMs: 0, waitedMs: STAYS_BEHIND_MS, host };
  return standbyView(record, observed as unknown as StandbyObserved)?.problem;
}

Deno.test("a holder that is behind does not send slow rounds back to back", () => {
  const leaving = beginSync(false, 0);
  let sync = afterGrant(leaving, leaving);
  let now = 0;
  let rounds = 0;
  for (; now < 600_000; now += 1_000) {
    if (!wantsRound(sync, now)) continue;
    rounds++;
    sync = afterRound(sync, sync, false, now + 1_000);
  }
  assert(rounds <= 45, `${rounds} rounds`);
  assert(wantsRound(sync, now + 15_000));
  assertEquals(afterRound(sync, sync, true, now + 15_000).phase, "holding");
});

Deno.test("a holder that gets no lease does not change the record with each report", () => {
  const report = { ...REPORT, isInSync: false };
  assertEquals(afterReport(behind(), report).standby?.barrier, 10);
  const elsewhere = { id: "w", epoch: 2, holder: STANDBY };
  const split = behind({ volumes: { ...behind().volumes, files: elsewhere } });
  assertStrictEquals(afterReport(split, report), split);
});

Deno.test("slow rounds are not blamed while a release without wait is rolled out", () => {
  assertStringIncludes(problemOf(behind()) ?? "", "from being in sync");
  const rollouts = [{ step: "switch", to: { release: 2 }, endedAt: null }];
  assertEquals(problemOf(behind({ rollouts })), undefined);
});

Deno.test("the name of a slow file, which a visitor may have chosen, is quoted", () => {
  const slowFile = { path: "files/a\n\x1b[2Jb", bytes: 2 ** 30 };
  const problem = problemOf(behind(), { ...REPORT, slowFile }) ?? "";
  assertStringIncludes(problem, String.raw`"files/a\n\u001b[2Jb" (1024 MiB)`);
});

Deno.test("nothing waits for an asynchronous standby, even if its rounds fail", async () => {
  const { standby, releases } = behind();
  const clock = { now: () => 0, setTimer: () => ({ cancel() {} }) };
  const context = {
    node: { id: HOLDER.id, ports: { clock } },
    over: new AbortController().signal,
    assignment: () => ({ standby, run: { release: releases[1] } }),
    releases: () => [],
  };
  const rounds = { catchUp: () => Promise.reject(new Error("it is away")) };
  await new ResponseGate(context as never, rounds as never, {} as never, () => {}).pass();
});
