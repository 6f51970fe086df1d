import type { NodeId } from "../../core/mod.ts";
import type { PeerMember, SharedProgram } from "../../web/mod.ts";
import { copiedVolume, copyId } from "../copies/mod.ts";
import { proxiedPrograms } from "../config/mod.ts";
import type { AppRecord } from "../records.ts";
import { applicationsOf } from "../secret_users.ts";
import type { PeerDirectory } from "../sync.ts";

/**
 * A member's directory; `undefined` if it needs no proxy port. One that may not vote learns only of
 * the programs that it may serve or use.
 *
 * @param hosts lists the members that accept deploys.
 */
export function directoryOf(
  self: NodeId,
  records: readonly AppRecord[],
  hosts: () => readonly PeerMember[],
): PeerDirectory | undefined {
  const all = records.flatMap((record) => sharedPrograms(record, records));
  if (all.length === 0) return undefined;
  const everyone = hosts();
  const own = everyone.find(({ id }) => id === self);
  const programs = all.filter((shared) => own !== undefined && takesPart(own, shared));
  const members = everyone.filter((member) =>
    member !== own && programs.some((shared) => takesPart(member, shared))
  );
  return members.length === 0 ? undefined : { members, programs };
}

/** Those of the live release, and of the one that is being rolled out. */
function sharedPrograms(record: AppRecord, all: readonly AppRecord[]): SharedProgram[] {
  const approvedIn = ({ approved }: AppRecord): NodeId[] => approved.map(({ id }) => id);
  const usersOf = (program: string): NodeId[] =>
    all.filter((other) =>
      other === record ||
      applicationsOf(other).some(({ application }) => application.uses?.includes(program))
    ).flatMap(approvedIn);
  const both = applicationsOf(record).flatMap(({ application }) => proxiedPrograms(application));
  const distinct = new Map(both.map((each) => [`${each.kind} ${each.program}`, each]));
  const [, volume] = copiedVolume(record) ?? [];
  const copies = volume?.copies.placed.map((copy) => [copy.member.id, copyId(volume, copy)]);
  return Array.from(distinct.values(), ({ kind, program, hasCopies }) => ({
    program,
    kind,
    ...hasCopies && { copies: Object.fromEntries(copies ?? []) },
    servers: approvedIn(record),
    // A forwarder is believed about its client's address.
    users: kind === "http" ? [] : [...new Set(usersOf(program))],
  }));
}

function takesPart({ id, mayVote }: PeerMember, { servers, users }: SharedProgram): boolean {
  return mayVote || servers.includes(id) || users.includes(id);
}
