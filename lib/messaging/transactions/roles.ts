/** A node's roles in transactions. `lazy_roles.ts` loads them on first use. */
export { BranchHost } from "./branch_host.ts";
export { Initiator, Participant } from "./client/mod.ts";
export { JobAttempts } from "./job_attempts.ts";
export { JobFinisher } from "./job_finisher.ts";
export { Master } from "./master.ts";
export { enlistEarly, executeOnMaster } from "./master_requests.ts";
export { transactionGauges } from "./reports.ts";
