import { ClientSessions } from "../../lib/cluster/security/client_sessions.ts";
import { LeaderCalls } from "../../lib/cluster/state/leader_calls.ts";
import { Connection } from "../../lib/base/transport/mod.ts";

/** A bug that policies may have, and the scenario that has to find it. */
export interface PolicyBug {
  readonly scenario: string;
  /** Alters a part of all nodes; gives back what undoes that. */
  alter(): () => void;
}

/** Bugs of who is refused, and when; the simulator has to find every one of them. */
export const POLICY_BUGS: Readonly<Record<string, PolicyBug>> = {
  "who was removed keeps the links that it has": {
    scenario: "a removal under partitions",
    alter: () => {
      const { close } = Connection.prototype;
      Connection.prototype.close = function (reason) {
        if (!reason.includes("removed")) close.call(this, reason);
      };
      return () => Connection.prototype.close = close;
    },
  },
  "a member waits for the policy of a master that another has replaced": {
    scenario: "a removal under partitions",
    alter: () => {
      const { call } = LeaderCalls.prototype;
      LeaderCalls.prototype.call = function (service, body, timeoutMs, signal) {
        return call.call(this, service, body, timeoutMs, signal);
      };
      return () => LeaderCalls.prototype.call = call;
    },
  },
  "a token is judged when a program comes, and never again": {
    scenario: "a revocation under partitions",
    alter: () => {
      const { begin } = ClientSessions.prototype;
      ClientSessions.prototype.begin = async function (...shown) {
        const rights = await begin.apply(this, shown);
        rights.leave();
        return rights;
      };
      return () => ClientSessions.prototype.begin = begin;
    },
  },
};
