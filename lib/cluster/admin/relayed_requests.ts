import {
  ClusterError,
  isJsonObject,
  type Json,
  type JsonObject,
  type MemberKind,
  OPERATE_NEEDS,
  SEE_NEEDS,
} from "../../base/core/mod.ts";
import type { Part } from "../../base/part/mod.ts";
import type { RequestTarget } from "./admin_api.ts";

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
  const answer = async (body: Json, principal: string | undefined): Promise<JsonObject> => {
    const { type, force, restart, remote }: JsonObject = isJsonObject(body) ? body : {};
    if (type === "status") return node.statusView();
    if (type !== "leave" && type !== "reload-config") {
      throw new ClusterError("BAD_REQUEST", 'The "type" is status, leave or reload-config');
    }
    if (type === "reload-config" && remote === true) {
      if (kind === undefined || principal !== undefined) return await reloadConfig();
      throw new ClusterError("FORBIDDEN", "Reloading a configuration needs an operator's token");
    }
    // Supervised programs call without a token. Other nodes apply their own rules when asked.
    if (kind !== "node" || principal === undefined) {
      throw new ClusterError("FORBIDDEN", `Send "${type}" to that node directly`);
    }
    if (type === "reload-config") return await reloadConfig();
    return await new Promise((resolve, reject) => {
      const how = { isForced: force === true, isRestart: restart === true };
      node.leave("asked to leave", { ...how, leaves: () => resolve({}) }).catch(reject);
    });
  };
  return {
    name: "relayed requests",
    services: {
      "muster.node": {
        from: "anyone",
        needs: (body) =>
          isJsonObject(body) && body["type"] === "status" ? SEE_NEEDS : OPERATE_NEEDS,
        serve: (body, { principal }) => answer(body, principal) as Promise<Json>,
      },
    },
  };
}
