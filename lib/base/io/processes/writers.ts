/** Tracks the processes that can write an application's volumes, so that they can be paused. */
import type { Millis, ProcessPause, VolumeWriters } from "../../core/mod.ts";
import type { Pause, SandboxGroup } from "./pause/mod.ts";

/** See `VolumeWriters`. */
export class Writers implements VolumeWriters {
  /** The process groups that may run their programs, by their leaders. */
  readonly #groups = new Map<number, SandboxGroup>();
  #pause: Pause | undefined;
  #earlierPausesMs: Millis = 0;

  get pausedMs(): Millis {
    const currentMs = this.#pause === undefined ? 0 : performance.now() - this.#pause.startedAt;
    return this.#earlierPausesMs + Math.ceil(currentMs);
  }

  /** Waits for the end of any pause. Later pauses include the group. */
  async admit(group: SandboxGroup): Promise<void> {
    while (this.#pause !== undefined) await this.#pause.ended;
    this.#groups.set(group.leader, group);
  }

  /** Forgets a group that has ended. */
  remove(leader: number): void {
    this.#groups.delete(leader);
  }

  async pause(limitMs: Millis): Promise<ProcessPause> {
    const { Pause } = await import("./pause/mod.ts");
    while (this.#pause !== undefined) await this.#pause.ended;
    const pause = new Pause([...this.#groups.values()], limitMs);
    this.#pause = pause;
    // This callback is registered first, so it clears `#pause` before any waiter resumes.
    void pause.ended.then(() => {
      this.#earlierPausesMs = this.pausedMs;
      this.#pause = undefined;
    });
    await pause.begin();
    return pause;
  }

  async mappedInodes(): Promise<ReadonlySet<string>> {
    const { mappedInodes } = await import("./pause/mod.ts");
    return await this.#pause?.mappedInodes() ?? await mappedInodes([...this.#groups.values()]);
  }
}
