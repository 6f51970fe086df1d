/**
 * Keeps a deploy from going live on a half-initialized volume. A database image sets up its files
 * on its first start, and skips that setup later even if it was interrupted. Each member tracks the
 * setup of its volumes (`apps/volumes/first_start.ts`), and here the master asks about it.
 */
import { ClusterError } from "../../../../base/core/mod.ts";
import type { MemberCalls } from "../../../../base/rpc/mod.ts";
import { type Application, maySetUp } from "../../config/mod.ts";
import { FIRST_START_MS } from "../../limits.ts";
import type { Remark } from "../../protocol/mod.ts";
import { type AppRecord, releaseOf } from "../../records.ts";
import {
  askMember,
  copyOn,
  named,
  requiresFinishedSetup,
  unfinishedRefusal,
  unfinishedWarning,
  type VolumeHost,
} from "../../volumes/mod.ts";

/**
 * Checks the volumes that a deploy has and the live release lacks, and returns notes for the
 * operator.
 *
 * @throws {ClusterError} if the application must not start on one of them.
 */
export async function firstStartNotes(
  calls: MemberCalls,
  record: AppRecord,
  application: Application,
  hosts: readonly VolumeHost[],
): Promise<Remark[]> {
  const live = releaseOf(record, record.live)?.application;
  const notes: Remark[] = [];
  let needsSetup = false;
  for (const [name, { source, copies, perMember }] of Object.entries(application.volumes ?? {})) {
    if (source || copies || named(live?.volumes, name)) continue;
    const place = { app: record.name, name };
    const holder = named(record.volumes, name)?.holder;
    // The holder is the member that the record assigns the volume to. A volume without one, as with
    // `perMember`, is used wherever it has a directory.
    const holders = hosts.filter((host) => copyOn(host, place) && host.id === (holder ?? host).id);
    needsSetup ||= holders.length === 0;
    for (const host of holders) {
      const state = await askMember(calls, host.id, { op: "setup", ...place });
      needsSetup ||= state !== "done";
      if (state !== "unfinished") continue;
      if (requiresFinishedSetup(application) && !perMember) {
        throw new ClusterError("BAD_REQUEST", unfinishedRefusal(place, host.name));
      }
      notes.push(unfinishedWarning(place, host.name));
    }
  }
  if (needsSetup && Object.keys(application.programs).some((name) => maySetUp(application, name))) {
    const minutes = FIRST_START_MS / 60_000;
    const text = `A first start has ${minutes} minutes to set up its volume: muster logs ` +
      `${record.name} shows what it waits for`;
    notes.push({ code: "FIRST_START", minutes, text });
  }
  return notes;
}
