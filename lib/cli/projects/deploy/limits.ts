/** Applications that a project prepares or rolls out at once: a member allows only four pulls. */
export const APPS_AT_ONCE = 3;
/** Milliseconds for which a project's lock outlasts a killed deploy: longer than an election. */
export const PROJECT_LOCK_MS = 15_000;
