/** The code that only a master with queues needs. `embedded_queues.ts` loads it on first use. */
export { Housekeeping } from "./housekeeping.ts";
export { describeQueue, executeOnMaster } from "./master_requests.ts";
export { MasterTerm } from "./master_term.ts";
export { scheduleInfo } from "./views.ts";
export { isLongDelay } from "./cluster_time.ts";
