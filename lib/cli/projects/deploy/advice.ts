/**
 * Rephrases the master's advice for the author of a Compose file. The master knows nothing of
 * Compose, so its own words name fields of `services.json`.
 */
import { type ClusterError, REGISTRY_LOGIN } from "../../../base/core/mod.ts";
import {
  type Advice,
  type AdviceDetails,
  needsText,
  type Remark,
  type StandbyNeed,
} from "../../../hosting/apps/protocol/mod.ts";

/** The line for a remark about a service. It is empty if the remark is not worth a line. */
export function remarkInComposeTerms(remark: Remark, service: string): string {
  if (typeof remark === "string") return remark;
  switch (remark.code) {
    case "STANDBY_MISSING":
      return standbyAdvice(service, remark.needs);
    case "REPLICA_MISSING":
      return "Add deploy: { replicas: 2 } to avoid the pause, if two can run at once";
    case "HEALTH_PATH_MISSING":
      return "Without a healthcheck, it goes live once its port is open, even if every request fails";
    case "HEALTHCHECK_IGNORED":
      return `${remark.program} counts as ready once it ${remark.readyOnceIt}, since the image's ` +
        "HEALTHCHECK is ignored: add a healthcheck to the service";
    case "VOLUME_FROM_IMAGE": {
      // The plan lists the new volumes, with their members.
      const { volume, silent } = remark;
      if (silent.length === 0) return "";
      return `The volume ${volume} starts without data, but ${silent.join(", ")} could not be ` +
        "asked for a copy";
    }
    case "RESPONSES_WAIT":
      // The plan lists each service's protection, but not its limits.
      return "A failover may still lose the latest writes of jobs and WebSockets, those through " +
        "tcp ports, and data in memory";
    case "VOLUMES_PLACED":
    case "FIRST_START":
      return "";
    default:
      return remark.text;
  }
}

function standbyAdvice(service: string, needs: readonly StandbyNeed[]): string {
  const line = `Add x-muster: { ${service}: { standby: true } } for a second copy that takes over`;
  // Adding voters also adds a second member, so that need is not listed as well.
  const shown = needs[0] === "three-voters"
    ? needs.filter((each) => each !== "second-member")
    : needs;
  return shown.length === 0 ? line : `${line}; that needs ${needsText(shown)}`;
}

/** An error's message, with the advice that applies to a Compose file. */
export function errorInComposeTerms({ message, details = {} }: ClusterError): string {
  const { overwritten } = details;
  if (Array.isArray(overwritten)) {
    return `${message}: to keep it, add secrets: [${overwritten.join(", ")}] to the service in ` +
      "x-muster. To take the file's value, add --replace-secrets";
  }
  const { advice }: AdviceDetails = details;
  return advice === undefined ? message : message.replace(advice.text, () => errorAdvice(advice));
}

function errorAdvice(advice: Advice): string {
  switch (advice.code) {
    case "LOGIN_MISSING":
      return `deploy with the environment variable ${REGISTRY_LOGIN}=USER:PASSWORD@${advice.registry}`;
    case "LISTEN_MISSING":
      return `x-muster.${advice.program} needs listen`;
    case "COMMAND_MISSING":
      return `services.${advice.program} needs a command`;
    case "NAME_TAKEN":
      return "use another --project, or give the service another application in x-muster, or " +
        `delete it and its data with muster undeploy ${advice.app} --purge`;
    case "BUILDER_MISSING":
      return "install one, or build elsewhere and name its image in place of build";
    default:
      return advice.text;
  }
}
