/** Explains in a program's log what has gone wrong because it is process 1, or is not. */
import type { ImageRoot, StopSignal } from "../../core/mod.ts";

/** What s6-overlay, BusyBox and runit print. */
const COMPLAINT = /\b(?:can only run|must be run) as (?:pid|process no) 1\b/i;

/**
 * A hint if this line of output is such a complaint. Muster recognizes an init system in advance
 * only as the program's own command, and not if a script starts it.
 */
export function processOneNote(line: string, { isProcessOne }: ImageRoot): string | undefined {
  if (isProcessOne || !COMPLAINT.test(line)) return undefined;
  return 'muster: this image must be process 1. Set "processOne": true in its programs';
}

/** A hint for a process 1 that is killed after its stop signal. */
export function killedNote(signal: StopSignal = "SIGTERM"): string {
  return `muster: process 1 did not exit after ${signal}, and is killed. Linux drops a signal that ` +
    'process 1 does not handle: set "processOne": false, or "stopTimeoutMs" if it needs longer';
}
