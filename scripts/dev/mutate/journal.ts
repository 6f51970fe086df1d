import type { Outcome } from "./tree_copy.ts";

/** How the tests of a slip's folder ended with it, or, when they passed, all others. */
export interface SlipNote {
  slip: number;
  asked: "folder" | "suite";
  outcome: Outcome;
}

/** How a file of tests ends without any slip, and which slips' places it reaches. */
export interface TestNote {
  test: string;
  outcome: Outcome;
  tookMs: number;
  reached: readonly number[];
}

/** The journal in that file is of other slips. */
export class OtherDrawError extends Error {
  override readonly name = "OtherDrawError";
}

/**
 * What is known so far of one draw. In a file it has a line for each finding, so that a run that
 * was ended loses nothing, and the next goes on from there.
 */
export class Journal {
  readonly slips = new Map<number, SlipNote>();
  readonly tests = new Map<string, TestNote>();
  readonly #path: string | undefined;

  private constructor(path: string | undefined) {
    this.#path = path;
  }

  /**
   * Reads what a run before has found, or begins anew.
   *
   * @param path without it nothing is kept.
   * @param drawn the slips, a text each: they are known by their places in this list.
   * @throws {OtherDrawError} when the file tells of other slips.
   */
  static async open(path: string | undefined, drawn: readonly string[]): Promise<Journal> {
    const journal = new Journal(path);
    if (path === undefined) return journal;
    const text = await Deno.readTextFile(path).catch((error) => {
      if (error instanceof Deno.errors.NotFound) return "";
      throw error;
    });
    const [first, ...notes] = text.split("\n");
    if (!first) await Deno.writeTextFile(path, `${JSON.stringify(drawn)}\n`);
    else if (first !== JSON.stringify(drawn)) {
      throw new OtherDrawError(`${path} tells of other slips: name another file, or delete it`);
    }
    for (const note of notes) if (note !== "") journal.#take(JSON.parse(note));
    return journal;
  }

  /** Notes what was found. */
  async add(note: SlipNote | TestNote): Promise<void> {
    this.#take(note);
    if (this.#path === undefined) return;
    await Deno.writeTextFile(this.#path, `${JSON.stringify(note)}\n`, { append: true });
  }

  #take(note: SlipNote | TestNote): void {
    if ("slip" in note) this.slips.set(note.slip, note);
    else this.tests.set(note.test, note);
  }
}
