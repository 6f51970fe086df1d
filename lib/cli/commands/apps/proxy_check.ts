import { type DeployPlan, PORT_CHECK_SERVICE } from "../../../hosting/apps/protocol/mod.ts";
import { messageOf } from "../../../base/core/mod.ts";
import type { AppSession } from "./app_session.ts";
import { PROXY_CHECK_MS } from "./limits.ts";

/** Warns of the proxy ports that an application's members cannot open or reach. Never rejects. */
export async function checkProxyPorts(
  session: AppSession,
  { app, members }: DeployPlan,
): Promise<void> {
  const { client, signal } = session;
  const found = members.filter(({ isAway }) => !isAway).map(async ({ id: node, name }) => {
    try {
      const { problems } = await PORT_CHECK_SERVICE.call(
        { app },
        (service, body) => client.call({ service, body, node, timeoutMs: PROXY_CHECK_MS, signal }),
      );
      return problems.map(String);
    } catch (error) {
      return signal.aborted ? [] : [`${name} has not checked the proxy ports: ${messageOf(error)}`];
    }
  });
  session.warn((await Promise.all(found)).flat());
}
