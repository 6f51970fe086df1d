/**
 * A pure state machine that switches a member from one version of its programs to the next.
 *
 *     start ─► trial ─► take over ─► stop first, start ─► trial ─► commit ─► retire
 *       └────────┴──────────┴────────── a failure ──────────┴────► revert
 *
 * A policy (`policies.ts`) lists the steps. `Switch` emits each in its turn, undoes them after a
 * failure, and ends with the verdict. The caller performs each step, and answers with `done`.
 *
 * @module
 */
export type * from "./interface.ts";
export {
  immediate,
  isExclusive,
  isRelayedServer,
  leaving,
  rolling,
  withTrial,
} from "./policies.ts";
export { Switch } from "./switch.ts";
