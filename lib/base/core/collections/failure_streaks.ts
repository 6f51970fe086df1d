import type { Millis } from "../machine.ts";

/** Consecutive failures that make an instance failing: fewer are common with bad requests. */
const FAILURES = 3;
/** Calls that a failing instance skips for each one that has succeeded elsewhere meanwhile. */
const SKIPS_PER_SUCCESS = 4;
/** Calls that it skips at most. Its trials are then also `LONGEST_REST_MS` apart. */
const MOST_SKIPS = 256;
/** Milliseconds after which a few successes elsewhere allow a trial, for callers that are slow. */
const SLOW_TRIAL_MS = 30_000;
/** The successes that `SLOW_TRIAL_MS` needs: trials then fail 3 % of the calls. */
const SLOW_TRIAL_SUCCESSES = 32;
/** Milliseconds of a *rest*, in which calls wait for a busy instance instead of a failing one. */
const FIRST_REST_MS = 50;
/** Each trial doubles the rest up to this, since the busy instance may be in an hour's call. */
const LONGEST_REST_MS = 5_000;

interface Streak {
  failures: number;
  /** The calls that must succeed elsewhere before its next trial. */
  skips: number;
  /** The calls that have succeeded elsewhere while it was skipped, since its last trial. */
  successes: number;
  /** When it began to fail, or its last trial was sent. */
  triedAt: Millis;
  restMs: Millis;
  /** Whether its last trial has set `skips` to the most. */
  isRare?: boolean;
}

/**
 * Steers calls away from the instances of a service that only fail: members, workers or clients.
 * Balancing by load would favour them, because they answer at once.
 *
 * A failing instance gets single trial calls, until one succeeds. Only successes elsewhere make the
 * trials rarer, so requests that fail everywhere merely rotate among the instances.
 */
export class FailureStreaks<Instance> {
  readonly #streaks = new Map<Instance, Streak>();
  /** The part of `#streaks` with at least `FAILURES`, least recently tried first. */
  readonly #failing = new Map<Instance, Streak>();

  /** Whether `usable` could leave out an instance. */
  get hasFailing(): boolean {
    return this.#failing.size > 0;
  }

  /** Whether an instance's last few calls have all failed. */
  isFailing(instance: Instance): boolean {
    return this.#failing.has(instance);
  }

  /**
   * The instances that may get the next call; never none of them.
   *
   * @param isFree whether an instance would start the call at once.
   */
  usable(
    instances: readonly Instance[],
    now: Millis,
    isFree: (instance: Instance) => boolean = () => true,
  ): readonly Instance[] {
    const working = instances.filter((each) => !this.#failing.has(each));
    if (working.length === 0) {
      const next = [...this.#failing.keys()].find((each) =>
        instances.includes(each) && isFree(each)
      );
      return next === undefined ? instances : [next];
    }
    const areBusy = !working.some(isFree);
    return instances.filter((each) => {
      const streak = this.#failing.get(each);
      return streak === undefined || isDue(streak, now) || (areBusy && now >= restEnd(streak));
    });
  }

  /** The next time at which a failing instance may take a call that waits for a busy one. */
  nextRestEnd(now: Millis): Millis {
    return Math.min(...[...this.#failing.values()].map(restEnd).filter((at) => at > now));
  }

  /** Records that an instance gets a call. */
  sent(instance: Instance, now: Millis): void {
    const streak = this.#failing.get(instance);
    if (streak === undefined) return;
    const earned = Math.min(MOST_SKIPS, SKIPS_PER_SUCCESS * streak.successes);
    streak.skips = Math.max(1, streak.skips, earned);
    streak.isRare = streak.skips === MOST_SKIPS;
    streak.successes = 0;
    streak.triedAt = now;
    streak.restMs = Math.min(LONGEST_REST_MS, 2 * streak.restMs);
    this.#failing.delete(instance);
    this.#failing.set(instance, streak);
  }

  /** Records a call's success. */
  succeeded(instance: Instance): void {
    if (this.#streaks.size === 0) return;
    this.forget(instance);
    for (const streak of this.#failing.values()) {
      if (streak.skips === 0) continue;
      streak.skips--;
      streak.successes++;
    }
  }

  /** Records a failure that may be the instance's fault. */
  failed(instance: Instance, now: Millis): void {
    const streak = this.#streaks.get(instance) ??
      { failures: 0, skips: 1, successes: 0, triedAt: now, restMs: FIRST_REST_MS };
    this.#streaks.set(instance, streak);
    if (++streak.failures !== FAILURES) return;
    streak.triedAt = now;
    this.#failing.set(instance, streak);
  }

  /** Forgets an instance that is gone. */
  forget(instance: Instance): void {
    this.#streaks.delete(instance);
    this.#failing.delete(instance);
  }
}

function isDue({ skips, successes, triedAt, isRare }: Streak, now: Millis): boolean {
  if (skips === 0) return !isRare || now >= triedAt + LONGEST_REST_MS;
  return successes >= SLOW_TRIAL_SUCCESSES && now >= triedAt + SLOW_TRIAL_MS;
}

function restEnd({ triedAt, restMs }: Streak): Millis {
  return triedAt + restMs;
}
