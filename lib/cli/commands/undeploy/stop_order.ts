/** The order in which a project's applications are undeployed. */
import { ClusterError } from "../../../base/core/mod.ts";
import { clientsFirst, type OrderedApp, uses } from "../../../hosting/apps/protocol/mod.ts";

/** Like `clientsFirst`, but throws if `uses` forms a cycle, in which the master undeploys none. */
export function stopOrder<App extends OrderedApp>(apps: readonly App[]): App[] {
  const ordered = clientsFirst(apps);
  const stuck = ordered.findIndex((server, at) =>
    ordered.slice(at).some((client) => uses(client, server))
  );
  if (stuck === -1) return ordered;
  const names = ordered.slice(stuck).map(({ name }) => name).join(", ");
  const reason = `"uses" forms a cycle among ${names}: first deploy one of them without it`;
  throw new ClusterError("BAD_REQUEST", reason);
}
