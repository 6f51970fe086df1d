import type { MemberStats } from "../../base/wire/mod.ts";
import {
  addedUp,
  type ClusterService,
  type MemberAnswers,
  type ServiceNumbers,
  type ServingMember,
} from "../../messaging/client/surveys/mod.ts";
import {
  formatAge,
  formatLatency,
  formatRate,
  formatTable,
  type Paint,
  sanitize,
} from "../terminal/mod.ts";

const NOTHING = "-";
const NUMBERS = ["WORKERS", "CALLS/S", "FAILED/S", "P50", "P99", "RUNNING", "WAITING"];

/** The services of the cluster, a row each. */
export function servicesTable(services: readonly ClusterService[], paint: Paint): string {
  if (services.length === 0) return "No member offers a service";
  const header = ["SERVICE", "MEMBERS", ...NUMBERS].map((title) => paint("heading", title));
  const rows = services.map((service) => [
    sanitize(service.service),
    String(service.members.length),
    ...numbersOf(service, paint),
  ]);
  const fit = { columns: paint.columns, leaveOut: [2, 7, 5, 1, 8, 6, 4] };
  return formatTable([header, ...rows], [1, 2, 3, 4, 5, 6, 7, 8], fit);
}

/** The members that offer one service, a row each. */
export function servingTable(members: readonly ServingMember[], paint: Paint): string {
  const header = ["MEMBER", ...NUMBERS, "BREAKER"].map((title) => paint("heading", title));
  const rows = members.map((member) => {
    const open = member.breakers.map(({ by, state, retryAfterMs }) => {
      const wait = retryAfterMs > 0 ? ` for ${formatAge(retryAfterMs)}` : "";
      return `${sanitize(state)} at ${sanitize(by.name)}${wait}`;
    });
    return [
      sanitize(member.member.name),
      ...numbersOf(member, paint),
      open.length === 0 ? "closed" : paint("bad", open.join(", ")),
    ];
  });
  const fit = { columns: paint.columns, leaveOut: [1, 6, 4, 7, 5, 3], wrap: 8 };
  return formatTable([header, ...rows], [1, 2, 3, 4, 5, 6, 7], fit);
}

/** Each member's statistics for the services that it offers and calls. */
export function statsTable({ answers }: MemberAnswers<MemberStats>, paint: Paint): string {
  const heading = (titles: string[]) => titles.map((title) => paint("heading", title));
  const served = answers.flatMap(({ member, answer }) =>
    answer.served.map((each) => [
      sanitize(member.name),
      sanitize(each.service),
      String(each.replies),
      failuresText(each.failures, paint),
      ...numbersOf(addedUp([each]), paint),
    ])
  );
  const called = answers.flatMap(({ member, answer }) =>
    answer.called.map(({ service, retries, retriesLeft, breakers }) => [
      sanitize(member.name),
      sanitize(service),
      String(retries),
      String(retriesLeft),
      breakers.length === 0 ? "0" : paint("bad", String(breakers.length)),
    ])
  );
  const paths = answers.flatMap(({ member, answer }) =>
    answer.served.flatMap(({ service, replies, direct }) => {
      if (direct === undefined) return [];
      const counts = [replies - direct.socket - direct.mailbox, direct.socket, direct.mailbox];
      return [[sanitize(member.name), sanitize(service), ...counts.map(String)]];
    })
  );
  const pathsHeader = heading(["MEMBER", "REPLIES OF", "BY NODE", "BY SOCKET", "BY MAILBOX"]);
  const servedHeader = heading(["MEMBER", "SERVES", "REPLIES", "FAILURES", ...NUMBERS]);
  const calledHeader = heading(["MEMBER", "CALLS", "RETRIES", "RETRIES LEFT", "OPEN BREAKERS"]);
  const { columns } = paint;
  const servedFit = { columns, leaveOut: [4, 9, 7, 10, 8, 6, 5, 2] };
  const tables = [
    ...served.length === 0
      ? []
      : [formatTable([servedHeader, ...served], [2, 4, 5, 6, 7, 8, 9, 10], servedFit)],
    ...called.length === 0 ? [] : [formatTable([calledHeader, ...called], [2, 3, 4], { columns })],
    ...paths.length === 0 ? [] : [formatTable([pathsHeader, ...paths], [2, 3, 4], { columns })],
  ];
  return tables.length === 0 ? "No member offers or calls a service" : tables.join("\n\n");
}

function numbersOf(numbers: ServiceNumbers, paint: Paint): string[] {
  const { workers, callsPerSecond, failuresPerSecond, p50Ms, p99Ms, running, waiting } = numbers;
  return [
    workers === null ? NOTHING : String(workers),
    formatRate(callsPerSecond),
    failuresPerSecond > 0 ? paint("bad", formatRate(failuresPerSecond)) : "0",
    formatLatency(p50Ms),
    formatLatency(p99Ms),
    String(running),
    String(waiting),
  ];
}

function failuresText(failures: Readonly<Record<string, number>>, paint: Paint): string {
  const all = Object.entries(failures).toSorted(([, a], [, b]) => b - a);
  if (all.length === 0) return "0";
  return paint("bad", all.map(([code, count]) => `${count} ${sanitize(code)}`).join(", "));
}
