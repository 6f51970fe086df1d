/** Begins the checkpoint key of a step that cannot be stored under its own name. */
export const NUMBERED_STEP = "muster.step:";

/** The name in a record of the step that has this key in a checkpoint. No two keys share one. */
export function recordName(key: string): string {
  if (key.startsWith(NUMBERED_STEP)) return key.slice(NUMBERED_STEP.length);
  return /#\d+$/.test(key) ? `${key}#1` : key;
}

/** Whether a record is a library's note. No step's name in a record ends like this. */
export function isNote(name: string): boolean {
  return name.endsWith("#0");
}
