import { ClusterError, type JsonObject, type MemberKind } from "../../base/core/mod.ts";
import { boolean, openObject, reply, tableService } from "../../base/core/shapes/mod.ts";
import type { ServedCall } from "../../base/rpc/mod.ts";
import type { Part } from "../../base/part/mod.ts";
import type { RequestTarget } from "./admin_api.ts";

const NODE_SERVICE = tableService("muster.node", { from: "anyone", tag: "type" }, {
  status: { request: openObject({}), reply: reply<JsonObject>(), rights: ["see"] },
  leave: {
    request: openObject({}, { force: boolean, restart: boolean }),
    reply: reply<JsonObject>(),
    rights: ["operate"],
  },
  "reload-config": {
    request: openObject({}, { remote: boolean }),
    reply: reply<JsonObject>(),
    rights: ["operate"],
  },
});

/**
 * The service `muster.node`: `status`, `leave` and `reload-config` as a voter relays them. A
 * machine that joined with a `--join` token never sees an admin token, so the voter checks it.
 * Any member accepts `reload-config` with `remote`, which `reload --config --all` sends.
 *
 * @param kind what this node's certificate makes it; `undefined` in a plain cluster.
 */
export function relayedRequests(
  node: RequestTarget,
  kind: MemberKind | undefined,
  reloadConfig: () => Promise<JsonObject>,
): Part {
  const services = NODE_SERVICE.offer(async (request, { principal }: ServedCall) => {
    const { type } = request;
    if (type === "status") return node.statusView();
    if (type === "reload-config" && request.remote === true) {
      if (kind === undefined || principal !== undefined) return await reloadConfig();
      throw new ClusterError("FORBIDDEN", "Reloading a configuration needs an operator's token");
    }
    // Supervised programs call without a token. Other nodes apply their own rules when asked.
    if (kind !== "node" || principal === undefined) {
      throw new ClusterError("FORBIDDEN", `Send "${type}" to that node directly`);
    }
    if (type === "reload-config") return await reloadConfig();
    return await new Promise<JsonObject>((resolve, reject) => {
      const how = { isForced: request.force === true, isRestart: request.restart === true };
      node.leave("asked to leave", { ...how, leaves: () => resolve({}) }).catch(reject);
    });
  });
  return { name: "relayed requests", services };
}
