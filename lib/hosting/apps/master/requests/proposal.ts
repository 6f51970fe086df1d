/** Turns a `plan` or `deploy` request into a *proposal*: the validated release that it asks for. */
import { ClusterError, type JsonObject, messageOf } from "../../../../base/core/mod.ts";
import type { ClusterVersion } from "../../../../cluster/state/mod.ts";
import {
  type Application,
  type ApplicationFile,
  asWritten,
  checkSchedules,
  checkWrittenFile,
  defaultNotes,
  foreignSyntaxFaults,
  readApplication,
  standbyOptionsOf,
  withDefaults,
} from "../../config/mod.ts";
import { type AppRequest, imageFieldsOf, WAIT_TEXT } from "../../protocol/mod.ts";
import { releaseOf } from "../../records.ts";
import { checkPublicPaths, checkSavesData } from "../checks/mod.ts";
import type { Proposal } from "./release_checks.ts";
import { newRecord } from "../starts.ts";
import { checkRequestedImages } from "./release_image.ts";
import type { Records } from "./find_app.ts";

/** The release that a request proposes. Throws `BAD_REQUEST` if its file is invalid. */
export async function proposalOf(
  request: AppRequest<"plan" | "deploy">,
  apps: Records,
  version: ClusterVersion,
): Promise<Proposal> {
  const { approve, volumeOn } = request;
  const { current } = await version.read();
  const { written, application } = await parse(request.application, current >= 9);
  if (current >= 9) checkSyntax(request.application, written);
  checkPublicPaths(written);
  checkSavesData(written);
  if (Object.values(application.programs).some(({ replace }) => replace === "overlap")) {
    await version.require(9, '"replace": "overlap"');
  }
  if (Object.values(application.programs).some(({ directories }) => directories)) {
    await version.require(9, 'A program\'s "directories"');
  }
  if (Object.values(application.volumes ?? {}).some(({ owner }) => owner)) {
    await version.require(9, 'A volume\'s "owner"');
  }
  if (typeof application.standby === "object" && "wait" in application.standby) {
    await version.require(9, 'A standby\'s "wait"');
  }
  checkRequestedImages(request, application);
  const before = apps.get(application.name) ?? newRecord(application.name);
  const live = releaseOf(before, before.live)?.application;
  const beginsToWait = standbyOptionsOf(application)?.wait && !standbyOptionsOf(live)?.wait;
  const waitNote = { code: "RESPONSES_WAIT", text: WAIT_TEXT } as const;
  return {
    kind: "deploy",
    before,
    number: before.lastRelease + 1,
    application,
    ...imageFieldsOf(request),
    notes: [...defaultNotes(written, application, live), ...beginsToWait ? [waitNote] : []],
    approve,
    volumeOn,
    // A member of 0.8.0 would install and restart everything all the same.
    ...current >= 9 && !request.restartsAll && { files: request.files },
    ...request.op === "plan" &&
      { assumedSecrets: request.assumedSecrets, projectHosts: request.projectHosts },
  };
}

/** Refuses the syntax of other tools, except in a file from Compose (with a project and image). */
function checkSyntax(given: JsonObject, written: Application): void {
  if (written.project !== undefined && written.image !== undefined) return;
  try {
    checkWrittenFile(given as unknown as ApplicationFile, written);
  } catch (cause) {
    const details = { hasForeignSyntax: true };
    throw new ClusterError("BAD_REQUEST", messageOf(cause), { cause, details });
  }
}

async function parse(
  given: JsonObject,
  isUpgraded: boolean,
): Promise<Record<"written" | "application", Application>> {
  try {
    const written = readApplication(asWritten(given));
    await checkSchedules(written);
    const [fault] = foreignSyntaxFaults(written);
    if (fault !== undefined) throw new TypeError(fault);
    return { written, application: withDefaults(written, isUpgraded) };
  } catch (cause) {
    throw new ClusterError("BAD_REQUEST", messageOf(cause), { cause });
  }
}
