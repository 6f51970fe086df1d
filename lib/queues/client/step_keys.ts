import { NUMBERED_STEP } from "../protocol/mod.ts";

/** Gives each step of one run its key in the checkpoint; see docs/reference/queue-protocol.md. */
export class StepKeys {
  readonly #byName = new Map<string, { count: number; readonly returned: string[] }>();

  /** The key of the next step with that name. */
  take(name: string): string {
    const used = this.#byName.get(name) ?? { count: 0, returned: [] };
    this.#byName.set(name, used);
    const retried = used.returned.shift();
    if (retried !== undefined) return retried;
    const isPlain = ++used.count === 1 && name !== "__proto__" && !name.startsWith(NUMBERED_STEP);
    return isPlain ? name : `${NUMBERED_STEP}${name}#${used.count}`;
  }

  /** A step that threw does not count: the next one with its name is its retry. */
  giveBack(name: string, key: string): void {
    this.#byName.get(name)?.returned.push(key);
  }
}
