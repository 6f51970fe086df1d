/** A standby has only what its programs have saved, so Redis must say how it saves. */
import { ClusterError } from "../../../../base/core/mod.ts";
import { type Application, imageFor, isSupervised, programsOf } from "../../config/mod.ts";
import { APPEND_ONLY_STEPS } from "../../protocol/mod.ts";

/**
 * Refuses a standby for a Redis with its default settings, which may be a cache or a database. A
 * Compose project's conversion decides that itself, since it knows more of the settings.
 */
export function checkSavesData(application: Application): void {
  const { name, standby, project } = application;
  if (!standby || project !== undefined) return;
  for (const { plan } of programsOf(application).filter(isSupervised)) {
    const image = application.image && imageFor(application, plan.name)?.source;
    const isServerImage = typeof image === "string" &&
      /(^|\/)(redis|valkey|keydb)([:@]|$)/.test(image) && !image.includes("bitnami");
    const command = plan.command.join(" ");
    const isServer = /\b(redis|valkey|keydb)-server\b/.test(command) ||
      (isServerImage && /^(-|$)/.test(command));
    if (!isServer || /appendonly\W+(yes|no)|--save\b|\.conf\b/.test(command)) continue;
    throw new ClusterError(
      "BAD_REQUEST",
      `${name}/${plan.name} by default saves as seldom as once an hour, and a failover would lose ` +
        "every write since then: add --appendonly yes, or for a cache --appendonly no. If it has " +
        `data, first ${APPEND_ONLY_STEPS}, or it starts empty`,
    );
  }
}
