/** The services for alerts besides the one for operators. */
import { reply, shape, singleService, unchecked } from "../../base/core/shapes/mod.ts";
import type { ChannelsReport } from "../health/mod.ts";
import { type AlertReply, type AlertRequest, ALERTS_SERVICE } from "./protocol/mod.ts";

/**
 * A voter's status, which voters exchange so that only one in each network partition alerts. It is
 * `connected` to a majority, is `waiting` for its alert to become due, is `reporting` the loss, or
 * is `unable` to report it because an operator has silenced the alert or all channels are failing.
 */
export type VoterStatus = "connected" | "waiting" | "reporting" | "unable";

/** Takes an operator's request, which a member passes on to the master. */
export const ALERTS_MASTER_SERVICE = singleService("muster.alerts-master", { from: "member" }, {
  request: shape<AlertRequest>({}, (body) => ALERTS_SERVICE.parse(body)),
  reply: reply<AlertReply>(),
});

/** The service that voters probe. The master answers only after a read that needs a quorum. */
export const ALERTS_PROBE_SERVICE = singleService("muster.alerts-probe", { from: "member" }, {
  request: unchecked<null>(),
  reply: reply<null>(),
});

/** Says whether a member reports a lost majority. */
export const ALERTS_VOTER_SERVICE = singleService("muster.alerts-voter", { from: "member" }, {
  request: unchecked<null>(),
  reply: reply<VoterStatus>(),
});

/** Describes the channels, so that failing ones are listed as problems. */
export const ALERTS_REPORT_SERVICE = singleService("muster.alerts-report", { from: "anyone" }, {
  request: unchecked<null>(),
  reply: reply<ChannelsReport>(),
  rights: ["see"],
});
