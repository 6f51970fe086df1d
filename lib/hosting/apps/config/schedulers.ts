/** Recognizes well-known schedulers and Celery's workers by their commands. */

/** Those that take no lock, so that each instance starts every periodic task. */
const SCHEDULERS: readonly RegExp[] = [
  /\b(?:celerybeat|clockwork|supercronic|crond|runapscheduler|periodiq)(?![\w./-])/,
  /\b(?:cron -f|taskiq scheduler|artisan schedule:(?:work|run))\b/,
];
/** Heroku's name for a scheduler's script. A server may have that name for another reason. */
const CLOCK_SCRIPT = /(?:^|[\s/])clock\.(?:py|rb|js)\b/;
/** The `&` that starts a second process beside the first. */
const IN_BACKGROUND = /(?<![&>])&(?![&>])/;
/** The pools of Celery that have no child processes. */
const SINGLE_PROCESS_POOL = /^(?:-P|--pool=)?(?:solo|threads|gevent|eventlet)$/;

/**
 * Whether a command runs a scheduler: `alone`, or `mixed` with work that more instances could
 * share.
 *
 * @param isServer whether the program serves requests or calls.
 */
export function schedulerIn(command: string, isServer: boolean): "alone" | "mixed" | undefined {
  // RedBeat and single-beat hold a lock in Redis.
  if (/\b(?:redbeat|single-beat)\b/i.test(command)) return undefined;
  const celery = celeryCalls(command);
  const hasBeatFlag = celery.some(({ words }) => words.some((is) => /^(-E?BE?|--beat)$/.test(is)));
  const isHuey = /\b(?:run_huey|huey_consumer)\b/.test(command) &&
    !/\s(?:-n|--no-periodic)\b/.test(command);
  if (hasBeatFlag || isHuey) return "mixed";
  const hasScheduler = celery.some(({ action }) => action === "beat") ||
    SCHEDULERS.some((pattern) => pattern.test(command)) ||
    (!isServer && CLOCK_SCRIPT.test(command));
  if (!hasScheduler) return undefined;
  return isServer || IN_BACKGROUND.test(command) ? "mixed" : "alone";
}

/** Whether a command runs a Celery worker whose child processes would exit at once on SIGTERM. */
export function hasCeleryPool(command: string): boolean {
  return celeryCalls(command).some(({ action, words }) =>
    action === "worker" && !words.some((word) => SINGLE_PROCESS_POOL.test(word))
  );
}

function celeryCalls(command: string): { action: string | undefined; words: string[] }[] {
  return [...command.matchAll(/\bcelery\s[^;&|]*/g)].map(([call]) => {
    const words = call.replace(/\s(?:-A|--app)\s+\S+/, "").split(/[\s"']+/);
    return { action: words.find((word) => word === "beat" || word === "worker"), words };
  });
}
