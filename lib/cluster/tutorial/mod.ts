/**
 * Support for nodes from the tutorial that Muster grew out of. They send one JSON message, are
 * listed as guests, and are never probed.
 *
 * | owns                                     | file          |
 * |------------------------------------------|---------------|
 * | the guest list and the message formats   | `guests.ts`   |
 * | handling joins, and announcing guests    | `tutorial.ts` |
 * | limits                                   | `limits.ts`   |
 *
 * @module
 */
export type { Guest } from "./guests.ts";
export { Tutorial, type TutorialContext } from "./tutorial.ts";
