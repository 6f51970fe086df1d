/**
 * `muster volume compare`: finds the files that another copy of a volume has and the live volume
 * lacks, and fetches them while the programs run. The holder does the work.
 *
 *     both copies' sorted listings ─► missing paths ─► tar ─► a stage beside the volume ─► rename
 *
 * Every step is a stream, so the nodes' memory does not grow with the number of files.
 *
 * | owns                                    | file             |
 * |-----------------------------------------|------------------|
 * | the steps, on the holder and the source | `service.ts`     |
 * | which files may be fetched              | `differences.ts` |
 * | listing, packing and renaming files     | `tools.ts`       |
 *
 * @module
 */
export { type CompareDependencies, Comparisons } from "./service.ts";
