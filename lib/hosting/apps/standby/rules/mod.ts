/**
 * The decisions about standbys. Each function returns the same state if nothing changes.
 *
 * | owns                                              | file             |
 * |---------------------------------------------------|------------------|
 * | what the master knows besides the record          | `observed.ts`    |
 * | generations, and the changes that all rules share | `changes.ts`     |
 * | the order of the rules; choosing the standby      | `step.ts`        |
 * | who gets the lease; eligible; in sync             | `lease.ts`       |
 * | when the holder holds responses                   | `holder_sync.ts` |
 * | replacing a holder that has failed                | `takeover.ts`    |
 * | replacing a holder without loss                   | `handover.ts`    |
 * | what operators see                                | `view.ts`        |
 *
 * @module
 */
export {
  canSync,
  currentStandby,
  generationOf,
  markersOf,
  withMember,
  withStandby,
} from "./changes.ts";
export { drainTarget, failHandover, startHandover } from "./handover.ts";
export * from "./holder_sync.ts";
export { afterReport, mayHaveLease } from "./lease.ts";
export { isHolderWorking, type StandbyHost, type StandbyObserved } from "./observed.ts";
export { awaitsRound, stepStandby } from "./step.ts";
export { promotionObstacle, startTakeover } from "./takeover.ts";
export { standbyView } from "./view.ts";
