import ts from "typescript";
import { SWITCH } from "./ask_tests.ts";
import { type Insertion, withInsertions } from "./insertions.ts";
import type { Mutant } from "./mutants.ts";

/**
 * The text of a file that has every slip in it beside what is right: `$slip(7)` chooses between
 * them as the program runs. So one program is all that it takes to try them, one after another
 * (Untch, Offutt and Harrold, "Mutation Analysis Using Mutant Schemata", 1993).
 *
 * @param slips where each stands in the text, and what it makes of that, by its number.
 */
export function withSwitches(
  path: string,
  text: string,
  slips: ReadonlyMap<number, Pick<Mutant, "start" | "end" | "replacement">>,
): string {
  const source = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true);
  const insertions = [...slips].flatMap(([slip, { start, end, replacement }]): Insertion[] => {
    const node = switchedAt(source, start, end);
    const [from, until] = [node.getStart(source), node.getEnd()];
    const isMade = `${SWITCH}(${slip})`;
    if (ts.isStatement(node)) {
      // A slip of a statement is that it is left out.
      return [{ at: from, text: `{ if (!${isMade}) `, until }, { at: until, text: " }", until }];
    }
    const slipped = text.slice(from, start) + replacement + text.slice(end, until);
    const choice = `(${isMade} ? (${slipped}) : (`;
    return [{ at: from, text: choice, until }, { at: until, text: "))", until }];
  });
  // Programs that a test starts have no slips.
  return `globalThis.${SWITCH} ??= () => false; ${withInsertions(text, insertions)}`;
}

/** The statement or expression that is another with the slip at that place. */
function switchedAt(source: ts.SourceFile, start: number, end: number): ts.Node {
  let node: ts.Node = source;
  do {
    const inner: ts.Node | undefined = ts.forEachChild(
      node,
      (child) => child.getStart(source) <= start && end <= child.getEnd() ? child : undefined,
    );
    if (inner === undefined) throw new Error(`No slip of ${source.fileName} stands at ${start}`);
    node = inner;
  } while (node.getStart(source) !== start || node.getEnd() !== end);
  const { parent } = node;
  if (ts.isBinaryExpression(parent) && parent.operatorToken === node) return parent;
  const isName = ts.isPropertyAccessExpression(parent) && parent.name === node;
  return isName ? wholeChain(parent.parent) : node;
}

/** What follows in `a?.b().c` is not evaluated either where there is no `a`: so it stays in one. */
function wholeChain(node: ts.Node): ts.Node {
  const { parent } = node;
  return ts.isOptionalChain(parent) && parent.expression === node ? wholeChain(parent) : node;
}
