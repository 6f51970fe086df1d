/** The master's part in `volumes/first_start.ts`. */
import { ClusterError } from "../../../../base/core/mod.ts";
import type { MemberCalls } from "../../../../base/rpc/mod.ts";
import { type Application, maySetUp } from "../../config/mod.ts";
import { FIRST_START_MS } from "../../limits.ts";
import { type AppRecord, releaseOf } from "../../records.ts";
import {
  askMember,
  copyOn,
  named,
  needsWholeSetup,
  type SetupState,
  unfinishedRefusal,
  unfinishedWarning,
  type VolumeHost,
  type VolumePlace,
} from "../../volumes/mod.ts";

/** Asks a member about its copy of a volume. */
export async function setupStateOn(
  calls: MemberCalls,
  member: Pick<VolumeHost, "id">,
  { app, name }: VolumePlace,
): Promise<SetupState> {
  const state = await askMember(calls, member.id, { op: "setup", app, name }).catch((error) => {
    // Version 0.6.0 does not know the operation.
    if (ClusterError.from(error).code !== "BAD_REQUEST") throw error;
  });
  return state === "new" || state === "unfinished" ? state : "done";
}

/**
 * What a deploy should say about the volumes that the live release lacks.
 *
 * @throws {ClusterError} if the application must not start on one of them.
 */
export async function firstStartNotes(
  calls: MemberCalls,
  record: AppRecord,
  application: Application,
  hosts: readonly VolumeHost[],
): Promise<string[]> {
  const live = releaseOf(record, record.live)?.application;
  const notes: string[] = [];
  let isFirst = false;
  for (const [name, { source, copies, perMember }] of Object.entries(application.volumes ?? {})) {
    if (source || copies || named(live?.volumes, name)) continue;
    const place = { app: record.name, name };
    const holder = named(record.volumes, name)?.holder;
    const users = hosts.filter((host) => copyOn(host, place) && host.id === (holder ?? host).id);
    isFirst ||= users.length === 0;
    for (const host of users) {
      const state = await setupStateOn(calls, host, place);
      isFirst ||= state !== "done";
      if (state !== "unfinished") continue;
      if (needsWholeSetup(application) && !perMember) {
        throw new ClusterError("BAD_REQUEST", unfinishedRefusal(place, host.name));
      }
      notes.push(unfinishedWarning(place, host.name));
    }
  }
  if (isFirst && Object.keys(application.programs).some((name) => maySetUp(application, name))) {
    notes.push(
      `A first start has ${FIRST_START_MS / 60_000} minutes to set up its volume: muster logs ` +
        `${record.name} shows what it waits for`,
    );
  }
  return notes;
}
