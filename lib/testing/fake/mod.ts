/**
 * Runs handlers and workflows without a cluster. The client code is the real one; only the member
 * and the queue engine behind it are replaced. Python and Go have the same three parts.
 *
 * | owns                                        | file              |
 * |---------------------------------------------|-------------------|
 * | the public interfaces                       | `api.ts`          |
 * | running a handler or a job                  | `fake_cluster.ts` |
 * | supplied replies, and the record of calls   | `fake_member.ts`  |
 * | one job's records, waits and simulated time | `fake_job.ts`     |
 * | timers that a test runner cannot stop       | `real_clock.ts`   |
 * | limits                                      | `limits.ts`       |
 *
 * @module
 */
export type * from "./api.ts";
export { fakeCluster } from "./fake_cluster.ts";
