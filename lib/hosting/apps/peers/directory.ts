/**
 * Builds a member's *directory*: which programs run on which other members, and who may connect to
 * them. The member's proxy uses it to forward connections, and to authorize those that it receives.
 */
import type { NodeId } from "../../../base/core/mod.ts";
import type { PeerMember, SharedProgram } from "../../web/mod.ts";
import { copiedVolume, copyId } from "../copies/mod.ts";
import { type Application, proxiedPrograms } from "../config/mod.ts";
import { isEligible, type Tags } from "../placement/mod.ts";
import { type AppRecord, holdersOf } from "../records.ts";
import { redirectOf } from "../redirects.ts";
import { applicationsOf } from "../secret_users.ts";
import type { PeerDirectory } from "../sync.ts";

/** A member that accepts deploys. */
export interface DirectoryHost extends PeerMember {
  /** The member's tags, which decide which programs it may run. */
  readonly tags?: Tags;
}

/**
 * The directory for the member `self`; `undefined` if it needs no proxy port. A member that may not
 * vote is untrusted, and learns only of the programs that it may serve or use.
 *
 * @param hosts lists the members that accept deploys.
 */
export function directoryOf(
  self: NodeId,
  records: readonly AppRecord[],
  hosts: () => readonly DirectoryHost[],
): PeerDirectory | undefined {
  const related = records.filter(({ approved, redirect }) => approved.length > 0 || redirect);
  const all = records.flatMap((record) =>
    sharedPrograms(record, related).map((shared) => ({ shared, record }))
  );
  if (all.length === 0) return undefined;
  const everyone = hosts();
  const own = everyone.find(({ id }) => id === self);
  const programs = all.filter(({ shared }) => own !== undefined && takesPart(own, shared))
    .map(({ shared, record }) => ({ ...shared, hosts: hostsOf(record, shared, everyone) }));
  const members = everyone.filter((member) =>
    member !== own && programs.some((shared) => takesPart(member, shared))
  ).map(({ id, name, mayVote }) => ({ id, name, mayVote }));
  return members.length === 0 ? undefined : { members, programs };
}

/**
 * The programs that other members may reach, in the live release and the one being rolled out.
 *
 * @param all the records with approved members or a redirect.
 */
function sharedPrograms(record: AppRecord, all: readonly AppRecord[]): SharedProgram[] {
  const proxied = applicationsOf(record).flatMap(({ application }) => proxiedPrograms(application));
  if (proxied.length === 0) return [];
  // `approved` lists the members that may run an application although they may not vote.
  const approvedIn = ({ approved }: AppRecord): NodeId[] => approved.map(({ id }) => id);
  const replacedBy = (target: string): string[] =>
    all.flatMap((other) => redirectOf(other) ?? []).filter((each) => each.target === target)
      .map(({ program }) => program);
  // The approved members of the program's own application, and of those that may connect to it.
  const usersOf = (program: string): NodeId[] =>
    all.filter(({ approved }) => approved.length > 0).filter((other) =>
      other === record ||
      applicationsOf(other).some(({ application }) =>
        reaches(application, program, replacedBy(program), record)
      )
    ).flatMap(approvedIn);
  const distinct = new Map(proxied.map((each) => [`${each.kind} ${each.program}`, each]));
  const [, volume] = copiedVolume(record) ?? [];
  const copies = volume?.copies.placed.map((copy) => [copy.member.id, copyId(volume, copy)]);
  return Array.from(distinct.values(), ({ kind, program, hasCopies }) => ({
    program,
    kind,
    ...hasCopies && { copies: Object.fromEntries(copies ?? []) },
    servers: approvedIn(record),
    // A member that forwards HTTP is trusted to report the client's address, so only members that
    // may vote can do that.
    users: kind === "http" ? [] : [...new Set(usersOf(program))],
  }));
}

/**
 * Whether an application may connect to `program`, which belongs to `owner`. It may if it lists the
 * program in `uses`, or if both are in one project and a host name in its `names` leads to ports of
 * the program, or of one that it has `replaced`.
 */
function reaches(
  application: Application,
  program: string,
  replaced: readonly string[],
  owner: AppRecord,
): boolean {
  const { uses = [], names = {}, project } = application;
  if (uses.includes(program)) return true;
  return project === owner.project &&
    Object.values(names).some((each) =>
      [program, ...replaced].includes(each.program) && each.ports?.length
    );
}

/** The members that run a program or may take it over, as when a replica or a volume moves. */
function hostsOf(
  record: AppRecord,
  { program, servers }: SharedProgram,
  everyone: readonly DirectoryHost[],
): NodeId[] {
  const name = program.slice(record.name.length + 1);
  const admitted = everyone.filter(({ id, mayVote }) => mayVote || servers.includes(id));
  const placed = applicationsOf(record).flatMap(
    ({ application }): readonly { id: NodeId }[] => {
      const entry = application.programs[name];
      if (entry === undefined) return [];
      const holders = holdersOf(record, application);
      return holders.length > 0 ? holders : admitted.filter(({ tags }) => isEligible(entry, tags));
    },
  );
  const moveTargets = Object.values(record.volumes ?? {}).flatMap(({ movingTo }) => movingTo ?? []);
  return [...new Set([...placed, ...moveTargets].map(({ id }) => id))];
}

function takesPart({ id, mayVote }: PeerMember, { servers, users }: SharedProgram): boolean {
  return mayVote || servers.includes(id) || users.includes(id);
}
