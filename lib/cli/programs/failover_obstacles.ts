import { copyStatus, copyText } from "../../hosting/apps/copies/mod.ts";
import { type AppView, wholeList } from "../../hosting/apps/protocol/mod.ts";
import { clusterPrograms } from "../../messaging/client/surveys/mod.ts";
import { stopObstacle } from "../../base/wire/mod.ts";
import type { ClusterAccess } from "../access/with_client.ts";

/**
 * The reasons why a replicated volume, such as a database's, could not fail over now. A rolling
 * upgrade waits until there are none before it stops the next member.
 */
export async function failoverObstacles(access: ClusterAccess): Promise<string[]> {
  const { programs } = await clusterPrograms(access);
  const running = programs.filter(({ copy, state }) => copy !== undefined && state !== "stopped");
  const deployed = await deployedApps(access);
  // An application that is held after a restore runs nowhere.
  const apps = deployed.filter(({ isHeld }) => !isHeld);
  const volumes = apps.flatMap(({ volumes = [] }) => volumes);
  return volumes.flatMap(({ app, name, replication: { copies = [] } = {} }) => {
    // A stopped database needs no protection, but silence does not show that it is stopped.
    const isStopped = copies.some(({ role }) => role === "stopped") &&
      !running.some((each) => each.app === app);
    if (copies.length === 0 || isStopped) return [];
    const title = `${app}/${name}`;
    return stopObstacle(title, copies.map(copyStatus), (copy) => `${title}: ${copyText(copy)}`) ??
      [];
  });
}

async function deployedApps({ client, timeoutMs }: ClusterAccess): Promise<readonly AppView[]> {
  const { apps } = await wholeList(
    (service, body) => client.call({ service, body, timeoutMs }),
  );
  return apps;
}
