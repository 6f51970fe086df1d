import { assertEquals, assertMatch } from "@std/assert";
import type { Node } from "../../lib/mod.ts";
import { failureOf } from "../support/local_cluster.ts";
import { runScript, untilFinished } from "./clerks.ts";

/** Runs scripts whose `book:#` steps must commit together, or not at all. */
export class Books {
  readonly node: Node;
  readonly #read: () => Promise<string[]>;
  readonly #expected: string[] = [];
  #last = 0;

  constructor(node: Node, read: () => Promise<string[]>) {
    this.node = node;
    this.#read = read;
  }

  /** Numbers a script's entries. */
  numbered(script: string, commits: boolean): string {
    return script.replaceAll("#", () => {
      const entry = String(++this.#last);
      if (commits) this.#expected.push(entry);
      return entry;
    });
  }

  commits(service: string, script: string): Promise<string> {
    return runScript(this.node, service, this.numbered(script, true));
  }

  async aborts(service: string, script: string, why: RegExp = /as asked/): Promise<void> {
    const error = await failureOf(runScript(this.node, service, this.numbered(script, false)));
    assertMatch(`${error.code} ${error.message}`, why, script);
  }

  async audit(): Promise<void> {
    await untilFinished(this.node);
    assertEquals((await this.#read()).sort(), this.#expected.toSorted());
  }
}

/** Runs a step of a test. */
export type Step = (name: string, run: () => Promise<void>) => Promise<boolean>;

/** Makes each step end with an audit. */
export function auditing(test: Deno.TestContext, books: Books): Step {
  return (name, run) => test.step(name, () => run().then(() => books.audit()));
}
