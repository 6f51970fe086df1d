import { copyStatus, copyText } from "../../hosting/apps/copies/mod.ts";
import { type AppReply, APPS_SERVICE } from "../../hosting/apps/protocol/mod.ts";
import { clusterPrograms } from "../../messaging/client/surveys/mod.ts";
import { stopObstacle } from "../../base/wire/mod.ts";
import type { ClusterAccess } from "../access/with_client.ts";

/**
 * The reasons why a replicated volume, such as a database's, could not fail over now. A rolling
 * upgrade waits until there are none before it stops the next member.
 */
export async function failoverObstacles(access: ClusterAccess): Promise<string[]> {
  // Look for running copies first. Without any, there is nothing to protect, and the master may not
  // even have the applications service.
  const { programs } = await clusterPrograms(access);
  const running = programs.filter(({ copy, state }) => copy !== undefined && state !== "stopped");
  if (running.length === 0) return [];
  const { client, timeoutMs } = access;
  const reply = await client.call({ service: APPS_SERVICE, body: { op: "list" }, timeoutMs });
  const { apps } = reply as unknown as AppReply<"list">;
  const volumes = apps.flatMap(({ volumes = [] }) => volumes);
  return volumes.flatMap(({ app, name, replication: { copies = [] } = {} }) => {
    if (copies.length === 0 || !running.some((each) => each.app === app)) return [];
    const title = `${app}/${name}`;
    return stopObstacle(title, copies.map(copyStatus), (copy) => `${title}: ${copyText(copy)}`) ??
      [];
  });
}
