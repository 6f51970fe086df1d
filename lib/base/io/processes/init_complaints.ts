/**
 * Explains the failure of an init system that is not process 1. That can happen when an image's
 * script starts it: Muster recognizes an init system in advance only as the program's own command.
 */
import type { ImageRoot } from "../../core/mod.ts";

/** What s6-overlay, BusyBox and runit print. */
const COMPLAINT = /\b(?:can only run|must be run) as (?:pid|process no) 1\b/i;

/** A hint for the program's log, if this line of its output is such a complaint. */
export function processOneNote(line: string, { isProcessOne }: ImageRoot): string | undefined {
  if (isProcessOne || !COMPLAINT.test(line)) return undefined;
  return 'muster: this image must be process 1. Set "processOne": true in its programs';
}
