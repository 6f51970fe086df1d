/** Warnings and notes about what a deploy cannot know or change. */
import {
  type Application,
  type AppProgram,
  isSupervised,
  programsOf,
  usedImageFor,
  type WithImages,
} from "../../config/mod.ts";
import { certifiedHosts } from "../../../routes/mod.ts";
import { entryOf, type Placement } from "../../placement/mod.ts";
import type { Advice, ReleaseImage } from "../../protocol/mod.ts";

/** Warns of the programs that have too few members for their `replicas`. */
export function replicaWarnings(
  application: Application,
  placement: Placement | undefined,
): string[] {
  return programsOf(application).filter(isSupervised).flatMap((program) => {
    const { replicas = 0 } = program;
    const { members = [] } = entryOf(placement, program);
    if (members.length >= replicas) return [];
    return `${application.name}/${program.plan.name} runs ${members.length} of its ${replicas} ` +
      "replicas, until another member can take one";
  });
}

/**
 * Names the web programs whose health a deploy cannot verify. Muster sends no test request to a
 * program without a `health` path, because the request could have side effects.
 */
export function healthNotes(
  application: Application,
  images: Omit<WithImages<ReleaseImage>, "application"> = {},
): Advice[] {
  const isChecked = ({ name, healthcheck }: AppProgram["plan"]) =>
    healthcheck?.command.length === 0
      ? usedImageFor({ ...images, application }, name)?.image.config.hasHealthcheck !== false
      : healthcheck !== undefined;
  return programsOf(application).filter(({ plan }) =>
    plan.http && !plan.http.health && !isChecked(plan) && !plan.static
  )
    .map(({ plan }) => ({
      code: "HEALTH_PATH_MISSING",
      program: plan.name,
      text: `${application.name}/${plan.name} has no "health" path in "http", so it goes live ` +
        "once its port is open, even if every request fails",
    }));
}

/** Says that a running application's new host names may lack certificates after the deploy. */
export function certificateNotes(application: Application, live: Application): string[] {
  const hostsOf = (each: Application) => new Set(certifiedHosts(each));
  const added = [...hostsOf(application).difference(hostsOf(live))].join(", ");
  const removed = [...hostsOf(live).difference(hostsOf(application))].join(", ");
  if (added === "") return [];
  const note =
    `A missing certificate for ${added} is ordered only after the rollout: see muster certs`;
  return [removed === "" ? note : `${note}. To serve ${removed} until then, use "redirectFrom"`];
}
