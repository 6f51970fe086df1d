import { ClusterError, type JsonObject, messageOf } from "../../../../base/core/mod.ts";
import { type Application, asWritten, checkSchedules, readApplication } from "../../config/mod.ts";
import { type AppRequest, imageFieldsOf } from "../../protocol/mod.ts";
import type { Proposal } from "./release_checks.ts";
import { newRecord } from "../starts.ts";
import { checkRequestedImages } from "./release_image.ts";
import type { Records } from "./find_app.ts";

/** The release that a request proposes. Throws `BAD_REQUEST` if its file is invalid. */
export async function proposalOf(
  request: AppRequest<"plan" | "deploy">,
  apps: Records,
): Promise<Proposal> {
  const { approve, volumeOn } = request;
  const application = await parse(request.application);
  checkRequestedImages(request, application);
  const before = apps.get(application.name) ?? newRecord(application.name);
  return {
    kind: "deploy",
    before,
    number: before.lastRelease + 1,
    application,
    ...imageFieldsOf(request),
    approve,
    volumeOn,
    ...request.op === "plan" && { assumedSecrets: request.assumedSecrets },
  };
}

async function parse(given: JsonObject): Promise<Application> {
  try {
    const application = readApplication(asWritten(given));
    await checkSchedules(application);
    return application;
  } catch (cause) {
    throw new ClusterError("BAD_REQUEST", messageOf(cause), { cause });
  }
}
