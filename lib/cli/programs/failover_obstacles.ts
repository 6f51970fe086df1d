import { copyText, primaryOf } from "../../apps/copies/mod.ts";
import { type AppReply, APPS_SERVICE } from "../../apps/protocol/mod.ts";
import { clusterPrograms } from "../../client/surveys/mod.ts";
import type { ClusterAccess } from "../access/with_client.ts";

/** Why no member with a copy of a volume should be stopped now. */
export async function failoverObstacles(access: ClusterAccess): Promise<string[]> {
  // Without a running copy there is nothing to protect, and the master may not know of deploys.
  const { programs } = await clusterPrograms(access);
  const running = programs.filter(({ copy, state }) => copy !== undefined && state !== "stopped");
  if (running.length === 0) return [];
  const { client, timeoutMs } = access;
  const reply = await client.call({ service: APPS_SERVICE, body: { op: "list" }, timeoutMs });
  const volumes = (reply as unknown as AppReply<"list">).apps.flatMap(({ volumes = [] }) =>
    volumes
  );
  return volumes.flatMap(({ app, name, replication: { copies = [] } = {} }) => {
    if (copies.length === 0 || !running.some((each) => each.app === app)) return [];
    const unready = copies.find(({ isReady }) => !isReady);
    if (unready !== undefined) return `${app}/${name}: ${copyText(unready)}`;
    if (primaryOf(copies) === undefined) return `${app}/${name} has no primary`;
    const isCovered = copies.length === 1 || copies.some(({ canTakeOver }) => canTakeOver);
    return isCovered ? [] : `no copy of ${app}/${name} can take over yet`;
  });
}
