import ts from "typescript";
import type { ProgramFile } from "./folders.ts";

/** Tests that start programs see also what they do not import. */
const STARTS_PROGRAMS = /\bDeno\.Command\b|\bnew Worker\b/;

/** Which files each test imports, by however many steps: the others it cannot judge. */
export class TestReach {
  readonly #texts: ReadonlyMap<string, string>;
  readonly #imports = new Map<string, readonly string[]>();
  readonly #reached = new Map<string, ReadonlySet<string>>();

  /** @param files all that are written in TypeScript, of the program and of its tests. */
  constructor(files: readonly ProgramFile[]) {
    this.#texts = new Map(files.map(({ path, text }) => [path, text]));
  }

  /** Whether a slip in a file can make a difference to a test. */
  sees(test: string, path: string): boolean {
    const reached = this.#reachedFrom(test);
    return reached.has(path) ||
      [...reached].some((each) => STARTS_PROGRAMS.test(this.#texts.get(each) ?? ""));
  }

  #reachedFrom(test: string): ReadonlySet<string> {
    const known = this.#reached.get(test);
    if (known !== undefined) return known;
    const reached = new Set([test]);
    for (const path of reached) {
      for (const imported of this.#importsOf(path)) reached.add(imported);
    }
    this.#reached.set(test, reached);
    return reached;
  }

  #importsOf(path: string): readonly string[] {
    const known = this.#imports.get(path);
    if (known !== undefined) return known;
    const { importedFiles } = ts.preProcessFile(this.#texts.get(path) ?? "");
    const imports = importedFiles.map(({ fileName }) => fileName)
      .filter((name) => name.startsWith("."))
      .map((name) => new URL(name, `file:///${path}`).pathname.slice(1));
    this.#imports.set(path, imports);
    return imports;
  }
}
