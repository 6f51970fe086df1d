/** A node's roles in transactions. `transactions_part.ts` loads them on first use. */
export { BranchHost } from "./branch_host.ts";
export { Initiator, Participant } from "./client/mod.ts";
export { Master } from "./master.ts";
export { executeOnMaster } from "./master_requests.ts";
export { transactionGauges } from "./reports.ts";
