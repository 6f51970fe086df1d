import {
  hostShares,
  type NumbersView,
  type ProgramNumbers,
} from "../messaging/client/surveys/mod.ts";
import { HISTORY_USAGES } from "./limits.ts";

/** What has a history of CPU and memory. */
export const USAGE_KINDS = ["member", "app", "program"] as const;

/** A kind and a name. */
export type UsageSubject = `${typeof USAGE_KINDS[number]} ${string}`;

type Values = Record<string, number | null>;

/** The usage of each host, as shares, and of each application and program, over all members. */
export function usageIn({ members, programs = [] }: NumbersView): Map<UsageSubject, Values> {
  const usage: [UsageSubject, Values][] = [];
  for (const { member, numbers } of members) {
    if (numbers?.host) usage.push([`member ${member.name}`, hostShares(numbers.host)]);
  }
  const deployed = programs.filter(({ program }) => program.includes("/"));
  for (const [app, copies] of Map.groupBy(deployed, ({ program }) => program.split("/")[0])) {
    usage.push([`app ${app}`, totalOf(copies)]);
  }
  for (const [name, copies] of Map.groupBy(programs, ({ program }) => program)) {
    usage.push([`program ${name}`, totalOf(copies)]);
  }
  return new Map(usage.slice(0, HISTORY_USAGES));
}

function totalOf(copies: readonly ProgramNumbers[]): Values {
  const cpus = copies.flatMap(({ cpu }) => cpu ?? []);
  return {
    cpu: cpus.length === 0 ? null : cpus.reduce((sum, cpu) => sum + cpu),
    memoryBytes: copies.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0),
  };
}
