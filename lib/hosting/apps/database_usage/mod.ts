/**
 * A member's side of `muster postgres status`: sizes, connections and slow queries.
 *
 *     CLI or console ─ muster.database-usage ─► the primary's member ─► admin.py usage
 *
 * Nothing is measured or stored until somebody asks. The member runs a script instead of asking the
 * server's status endpoint, because every process on the host can read that endpoint.
 *
 * | owns                                     | file        |
 * |------------------------------------------|-------------|
 * | running the script, for many callers     | `meter.ts`  |
 * | reading its output, and hiding its texts | `report.ts` |
 * | listing the host's packages, for a plan | `software.ts` |
 * | bounds                                   | `limits.ts` |
 *
 * @module
 */
export { UsageMeter, type UsageSource } from "./meter.ts";
