import { isJsonObject, type Json, utf8Bytes } from "../../../base/core/mod.ts";
import { type Delivery, RESULT_BYTES } from "../protocol/mod.ts";
import type { JobHolder, JobWriter } from "./job_writer.ts";

/**
 * A running job's *checkpoint*: the JSON value from which a retry resumes. `extend` sends only new
 * keys, which is safe only while our copy matches the stored one. A handler that reads
 * `job.checkpoint` could change it in place, so any access forces the next write to be a `save`.
 */
export class JobCheckpoint {
  readonly #job: Pick<Delivery, "checkpoint">;
  readonly #holder: JobHolder;
  readonly #writer: JobWriter;
  /** From the first save on, the value is here, and the job's property is an accessor. */
  #isWatched = false;
  #value: Json | undefined;
  /** Its size as JSON; `undefined` if the handler may hold the value, and so may change it. */
  #bytes: number | undefined;

  constructor(job: Pick<Delivery, "checkpoint">, holder: JobHolder, writer: JobWriter) {
    this.#job = job;
    this.#holder = holder;
    this.#writer = writer;
  }

  /** The value, which the caller must neither change nor keep. */
  get value(): Json | undefined {
    return this.#isWatched ? this.#value : this.#job.checkpoint;
  }

  /** Replaces the value and stores it. Throws `Unstorable`. */
  save(value: Json): Promise<void> {
    const request = this.#writer.prepareSave({ checkpoint: value });
    if (request.checkpoint === undefined) return this.#writer.saveProgress(request);
    const text = JSON.stringify(request.checkpoint);
    if (!this.#isWatched) this.#watch();
    this.#value = JSON.parse(text);
    this.#bytes = utf8Bytes(text);
    return this.#writer.saveCheckpoint(request.checkpoint, this.#bytes);
  }

  /**
   * Adds keys and stores only them. Throws `Unstorable`.
   *
   * @returns whether that has worked, or at once `undefined`. Otherwise the caller must `save`.
   */
  extend(keys: Record<string, Json>): Promise<boolean> | undefined {
    const value = this.#value;
    if (!this.#holder.appends || this.#bytes === undefined || !isJsonObject(value)) return;
    if (this.#bytes === "{}".length) return;
    if (Object.keys(keys).some((key) => Object.hasOwn(value, key))) return;
    const copy = this.#writer.prepareSave({ checkpoint: keys }).checkpoint as typeof keys;
    const text = JSON.stringify(copy);
    // A comma takes the place of two braces.
    const growth = utf8Bytes(text) - 1;
    if (text === "{}" || this.#bytes + growth > RESULT_BYTES) return;
    Object.assign(value, JSON.parse(text));
    this.#bytes += growth;
    return this.#writer.extendCheckpoint(copy, growth);
  }

  #watch(): void {
    this.#isWatched = true;
    const expose = (value: Json | undefined): Json | undefined => {
      this.#bytes = undefined;
      return this.#value = value;
    };
    const accessor = { get: () => expose(this.#value), set: expose };
    Object.defineProperty(this.#job, "checkpoint", {
      ...accessor,
      enumerable: true,
      configurable: true,
    });
  }
}
