/** Begins the checkpoint key of a step that cannot be stored under its own name. */
export const NUMBERED_STEP = "muster.step:";

/** The key of the note that tells a checkpoint with steps from one that a handler has saved. */
export const STEPS_MARK = "muster.step:muster.steps#0";

/** The name in a record of the step that has this key in a checkpoint. No two keys share one. */
export function recordName(key: string): string {
  if (key.startsWith(NUMBERED_STEP)) return key.slice(NUMBERED_STEP.length);
  return /#\d+$/.test(key) ? `${key}#1` : key;
}

/** Whether a record is a library's note. No step's name in a record ends like this. */
export function isNote(name: string): boolean {
  return name.endsWith("#0");
}
