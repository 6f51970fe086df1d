/**
 * Measures what uses a member's disk, for `muster disk` and for the problem `DISK_LOW`.
 *
 *     data directory ─ layout ─► paths and their uses ─ du, df ─► rows that add up to the disk
 *
 * `layout.ts` and `measure.ts` load lazily.
 *
 * | owns                                      | file             |
 * |-------------------------------------------|------------------|
 * | the service, metrics, and when to measure | `member_disk.ts` |
 * | what each path is used for                | `layout.ts`      |
 * | running `du` and `df`, and adding up      | `measure.ts`     |
 * | what they need from the member           | `dependencies.ts` |
 * | bounds                                    | `limits.ts`      |
 *
 * @module
 */
export type { DiskDependencies, KeptRelease } from "./dependencies.ts";
export { MemberDisk } from "./member_disk.ts";
