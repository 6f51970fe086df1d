/**
 * Signal handling, including signals that arrive while the program is loading.
 *
 * | owns                                                 | file         |
 * |------------------------------------------------------|--------------|
 * | termination signals, their exit codes, early signals | `signals.ts` |
 *
 * @module
 */
export { type EarlySignals, exitCodeOfSignal, onEndSignal, type SignalChoice } from "./signals.ts";
