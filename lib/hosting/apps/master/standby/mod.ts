/**
 * The master's side of standbys. `../../standby/rules/` makes the decisions.
 *
 * | owns                                              | file          |
 * |---------------------------------------------------|---------------|
 * | leases, and what the rules observe                | `keeper.ts`   |
 * | `volume move` and `volume adopt`                  | `requests.ts` |
 * | `drain`                                           | `drains.ts`   |
 *
 * @module
 */
export { type StandbyDriver, StandbyKeeper } from "./keeper.ts";
export { drainProgress, retryHandovers } from "./drains.ts";
export { adoptWithStandby, moveByHandover } from "./requests.ts";
