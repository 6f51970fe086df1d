import type { ProgramView } from "../../wire/mod.ts";
import type { ServedProgram } from "../program_options.ts";
import type { RunningProgram } from "./running_program.ts";
import type { OperatedProgram, ProgramOrder } from "./serving_requests.ts";

/** What a handle needs from the node's programs. */
export interface HandledPrograms {
  /** The version of the program that is in effect, unless it has been removed. */
  current(): RunningProgram | undefined;
  /** That one, and any that is on trial or on standby. */
  versions(): RunningProgram[];
  /** Replaces all workers of a web program at once, with a `ProgramSuccession`. */
  replace(order: "reload" | "restart"): Promise<void>;
}

/** A program as users and operators hold it. It follows the program from version to version. */
export class ProgramHandle implements ServedProgram, OperatedProgram {
  readonly #programs: HandledPrograms;
  #last: RunningProgram;

  constructor(first: RunningProgram, programs: HandledPrograms) {
    this.#last = first;
    this.#programs = programs;
  }

  get #current(): RunningProgram {
    return this.#last = this.#programs.current() ?? this.#last;
  }

  async order(order: ProgramOrder): Promise<void> {
    const program = this.#current;
    if (order === "stop") {
      // Otherwise a reload in progress would bring it back, whichever way it ends.
      await Promise.all(this.#programs.versions().map((version) => version.order("stop")));
    } else if (order !== "start" && program.isReplacedWhole) await this.#programs.replace(order);
    else await program.order(order);
  }

  scale(workers: number | string): void {
    for (const version of this.#programs.versions()) version.scale(workers);
  }

  view(): ProgramView {
    return this.#current.view();
  }

  status(): ProgramView {
    return this.view();
  }

  reload(): Promise<void> {
    return this.order("reload");
  }

  restart(): Promise<void> {
    return this.order("restart");
  }

  stop(): Promise<void> {
    return this.order("stop");
  }
}
