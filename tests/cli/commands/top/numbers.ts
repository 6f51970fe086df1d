import type {
  MemberNumbers,
  NumberedMember,
  NumbersView,
} from "../../../../lib/messaging/client/surveys/mod.ts";
import type { MemberView } from "../../../../lib/base/wire/mod.ts";

/** A quiet member's numbers. */
const QUIET: MemberNumbers = {
  callsPerSecond: 0,
  failuresPerSecond: 0,
  p50Ms: null,
  p99Ms: null,
  running: 0,
  waiting: 0,
  commitMs: null,
  appliedIndex: 7,
  lag: 0,
  loopLagMs: 1,
  residentBytes: 64 * 2 ** 20,
  cpu: 0.02,
  links: 4,
  uptimeMs: 60_000,
  version: "0.1.0",
  roundTripsMs: {},
  policyAgeMs: null,
};

/** A member that lives, unless told otherwise; `null` for numbers: it does not tell them. */
export function numbered(
  name: string,
  numbers: Partial<MemberNumbers> | null = {},
  member: Partial<MemberView> = {},
  error: string | null = null,
): NumberedMember {
  return {
    member: {
      id: `id-${name}`,
      name,
      address: `10.0.0.1:${8000 + name.length}`,
      state: "alive",
      role: "voter",
      tags: {},
      services: [],
      since: "2026-01-01T00:00:00.000Z",
      ...member,
    },
    numbers: numbers === null ? null : { ...QUIET, ...numbers },
    error,
  };
}

/** What a cluster of these members tells. */
export function numbersOf(...members: NumberedMember[]): NumbersView {
  const master = members.find(({ member }) => member.role === "master")?.member.id ?? null;
  return {
    time: "2026-01-01T00:00:00.000Z",
    health: {
      level: "good",
      sentence:
        `All ${members.length} members are alive; ada has been the master for 3h0m; any one may fail`,
      alive: members.length,
      members: members.length,
      mayFail: 1,
      master,
    },
    master,
    term: 3,
    totals: { ...QUIET, callsPerSecond: 1_204, p99Ms: 3.21, running: 12, commitMs: 1.1 },
    members,
  };
}
