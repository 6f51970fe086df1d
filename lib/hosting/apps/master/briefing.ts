/**
 * Builds the master's reply to a member's poll: those of its *assignments* (what it should run of
 * one application) that have changed. A *stamp* lists a digest of each thing that the member has.
 * The member only sends it back with its next poll, so a new master can go on from another's.
 */
import { createHash } from "node:crypto";
import { type NodeId, utf8Bytes } from "../../../base/core/mod.ts";
import { SYNC_PAGE_BYTES } from "../limits.ts";
import { type AppRecord, isAdmitted, rolloutOf } from "../records.ts";
import { type Assignment, assignmentOf, liveSites } from "../rollout/mod.ts";
import type { SyncReply } from "../sync.ts";
import { usedPorts } from "./checks/mod.ts";

/** What decides a member's assignments, besides the records. */
export interface Recipient {
  readonly id: NodeId;
  /** Identifies its process. */
  readonly boot: string;
  readonly isTrusted: boolean;
  readonly isDrained: boolean;
  /** Whether an application is held after a restore. */
  isHeld(record: AppRecord): boolean;
}

/** An assignment, with its digest and size. */
export interface Briefed {
  readonly assignment: Assignment;
  readonly digest: string;
  readonly bytes: number;
}

/** Keeps each assignment until its record changes, since every write wakes every member's poll. */
export class Briefings {
  readonly #cache = new WeakMap<AppRecord, Map<NodeId, Briefed & { readonly key: string }>>();

  /** All assignments of a member. */
  of(apps: ReadonlyMap<string, AppRecord>, member: Recipient): Briefed[] {
    return [...apps.values()].filter((record) => isAdmitted(record, member))
      .filter((record) => record.releases.length > 0 || rolloutOf(record) || record.strayMigration)
      .map((record) => this.#briefed(record, apps, member));
  }

  #briefed(record: AppRecord, apps: ReadonlyMap<string, AppRecord>, member: Recipient): Briefed {
    const { id, boot, isDrained } = member;
    const isHeld = member.isHeld(record);
    const used = usedPorts(record, apps);
    const key = `${boot} ${isDrained} ${isHeld} ${JSON.stringify(used.usedPorts)}`;
    const byMember = this.#cache.get(record) ?? new Map<NodeId, Briefed & { key: string }>();
    const known = byMember.get(id);
    if (known?.key === key) return known;
    const assignment = {
      ...assignmentOf(isHeld ? { ...record, live: null } : record, id, boot),
      ...liveSites(record),
      ...used,
      ...isDrained && { isDrained },
    };
    const text = JSON.stringify(assignment);
    const briefed = { assignment, digest: digestOf(text), bytes: utf8Bytes(text), key };
    this.#cache.set(record, byMember.set(id, briefed));
    return briefed;
  }
}

/** What concerns all applications of a member. */
export type Surroundings = Pick<SyncReply, "peers" | "redirects">;

/** The stamp of a member that has all of this. */
export function stampOf(all: readonly Briefed[], surroundings: Surroundings): string {
  return [digestOf(JSON.stringify(surroundings)), ...all.map(({ digest }) => digest)].join(" ");
}

/** What a member with the stamp `known` lacks, as far as it fits one reply. */
export function changesSince(
  known: string | null,
  all: readonly Briefed[],
  surroundings: Surroundings,
): Pick<SyncReply, "stamp" | "changes"> & Surroundings {
  const digests = new Set(known?.split(" "));
  const lacking = all.filter(({ digest }) => !digests.has(digest));
  let room = SYNC_PAGE_BYTES - JSON.stringify(surroundings).length;
  const sent = lacking.filter(({ bytes }, at) => (room -= bytes) >= 0 || at === 0);
  const assignments = sent.map(({ assignment }) => assignment);
  if (sent.length === lacking.length) {
    const apps = all.map(({ assignment }) => assignment.app);
    return { ...surroundings, stamp: stampOf(all, surroundings), changes: { assignments, apps } };
  }
  // No stamp of all assignments begins like this one, so the member always gets the last page.
  const had = [...all.filter(({ digest }) => digests.has(digest)), ...sent];
  return {
    stamp: ["partial", ...had.map(({ digest }) => digest)].join(" "),
    changes: { assignments },
  };
}

function digestOf(text: string): string {
  return createHash("sha256").update(text).digest("base64").slice(0, 16);
}
