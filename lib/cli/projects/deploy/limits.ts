/** Applications that a project prepares or rolls out at once: a member allows only four pulls. */
export const APPS_AT_ONCE = 3;
