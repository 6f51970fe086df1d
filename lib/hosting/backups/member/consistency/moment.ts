/**
 * Brings a backup to one moment, after restic has read the volumes. Each *pass* copies what has
 * changed since into a volume's *stage*, which becomes the *overlay* that a restore puts on top.
 * Either a pass finds nothing changed, or it runs while the programs are paused. Earlier passes
 * keep that pause short. If neither works, a *tear* names the file to blame.
 */
import { settledTest } from "./files.ts";
import { BACKUP_PAUSE_MS, PAUSES, QUICK_PAUSE_MS, REHEARSALS } from "./limits.ts";
import { type Pass, Stage, type Tear } from "./stage.ts";

/** The application's processes, which the node controls. */
export interface Programs {
  /** Whether they run in sandboxes, so that a pause reaches all of them. */
  readonly isIsolated: boolean;
  /** The inode numbers of the files that they have mapped writable. */
  mapped(): string[];
  /** Returns whether they have stopped. They go on after `limitMs` at the latest. */
  pause(limitMs: number): boolean;
  /** Returns whether none has run since the pause began. */
  resume(): boolean;
}

/** For each volume, the size of its overlay, and a `tear` unless that is one moment. */
export type Overlays = ReturnType<Stage["finish"]>[];

/** Makes the overlay in each of these home directories. */
export function stageMoment(homes: readonly string[], room: number, programs: Programs): Overlays {
  const stages = homes.map((home) => new Stage(home));
  const common = new MomentSearch(stages, room, programs).run();
  return stages.map((stage) => stage.finish())
    .map(({ bytes, tear = common }) => ({ bytes, tear }));
}

class MomentSearch {
  #latest: Pass;
  #latestMs = 0;
  readonly #stages: readonly Stage[];
  readonly #programs: Programs;

  constructor(stages: readonly Stage[], room: number, programs: Programs) {
    this.#stages = stages;
    this.#programs = programs;
    this.#latest = { isSettled: () => false, checks: undefined, room: { bytes: room } };
  }

  /** Returns `undefined` once the latest pass is one moment, or else the file that prevents it. */
  run(): Tear | undefined {
    if (!this.#catchUp().changed) return undefined;
    for (let attempt = 1;; attempt++) {
      const { changed } = this.#catchUp();
      if (changed === undefined) return undefined;
      const takesShortcuts = this.#latestMs > QUICK_PAUSE_MS && attempt < PAUSES;
      for (let count = 0; count < REHEARSALS && this.#latestMs > QUICK_PAUSE_MS; count++) {
        this.#catchUp(takesShortcuts);
      }
      const fits = this.#latestMs * (this.#programs.isIsolated ? 1 : 2) <= BACKUP_PAUSE_MS;
      const outcome = fits ? this.#passInPause(takesShortcuts) : "slow";
      if (outcome === "moment") return undefined;
      if (outcome === "slow" || attempt === PAUSES) return { ...changed, cause: outcome };
    }
  }

  #passInPause(takesShortcuts: boolean): "moment" | "slow" | "busy" {
    const startedAt = performance.now();
    const isPaused = this.#programs.pause(BACKUP_PAUSE_MS);
    if (isPaused) this.#pass(takesShortcuts);
    // A second pass detects writers that were not paused. With sandboxes those are unlikely, so it
    // runs only if it is quick.
    const confirms = !this.#programs.isIsolated || this.#latestMs <= QUICK_PAUSE_MS;
    const isStill = isPaused && !(confirms && this.#pass(takesShortcuts).changed);
    const hasHeld = this.#programs.resume();
    if (!hasHeld && performance.now() - startedAt >= BACKUP_PAUSE_MS) return "slow";
    // Every check must run, because a failed one turns its shortcut off for the next pause.
    const isRight = hasHeld && isStill && !this.#latest.checks?.filter((check) => !check()).length;
    return isRight ? "moment" : "busy";
  }

  /** Makes a pass while the programs run. For `takesShortcuts`, see `Pass.checks`. */
  #catchUp(takesShortcuts = false): Pass {
    return this.#pass(
      takesShortcuts,
      settledTest({ since: Date.now(), mapped: this.#programs.mapped() }),
    );
  }

  #pass(takesShortcuts: boolean, isSettled = this.#latest.isSettled): Pass {
    const startedAt = performance.now();
    const pass: Pass = {
      isSettled,
      checks: takesShortcuts ? [] : undefined,
      room: this.#latest.room,
    };
    for (const stage of this.#stages) stage.update(pass);
    this.#latestMs = performance.now() - startedAt;
    return this.#latest = pass;
  }
}
