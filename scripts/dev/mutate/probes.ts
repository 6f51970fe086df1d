import ts from "typescript";
import { type Insertion, withInsertions } from "./insertions.ts";

/** How the functions are called that tell where a run went, before the number of their slip. */
const PROBE = "$probe";

/**
 * The text of a file in which a function of its own is called wherever a slip is about to matter:
 * before its statement, or the expression that is evaluated only sometimes. What runs otherwise is
 * the same, and the profile of a run (`--coverage`) says which of these functions were called.
 *
 * @param slips where each stands in the text, by its number.
 */
export function withProbes(
  path: string,
  text: string,
  slips: ReadonlyMap<number, { start: number }>,
): string {
  const source = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true);
  const insertions: Insertion[] = [];
  for (const [slip, { start }] of slips) {
    const node = probedAt(source, start);
    const [from, until] = [node.getStart(source), node.getEnd()];
    const call = `${PROBE}${slip}()`;
    if (!ts.isStatement(node)) {
      insertions.push({ at: from, text: `(${call}, `, until }, { at: until, text: ")", until });
    } else if (isInList(node)) insertions.push({ at: from, text: `${call}; `, until });
    else {insertions.push({ at: from, text: `{ ${call}; `, until }, {
        at: until,
        text: " }",
        until,
      });}
  }
  const functions = [...slips.keys()].map((slip) => `function ${PROBE}${slip}() {}`);
  return `${withInsertions(text, insertions)}\n${functions.join("\n")}\n`;
}

/**
 * The slips whose functions were called.
 *
 * @param profile one file of what `deno test --coverage` leaves.
 */
export function calledProbes(profile: string): number[] {
  if (!profile.includes(PROBE)) return [];
  const { functions } = JSON.parse(profile) as {
    functions: { functionName: string; ranges: { count: number }[] }[];
  };
  return functions
    .filter(({ functionName, ranges }) => functionName.startsWith(PROBE) && ranges[0]?.count !== 0)
    .map(({ functionName }) => Number(functionName.slice(PROBE.length)));
}

/** What is about to run when the slip at that place is about to matter. */
function probedAt(source: ts.SourceFile, start: number): ts.Node {
  let node: ts.Node = source;
  for (let inner: ts.Node | undefined = node; inner !== undefined;) {
    node = inner;
    inner = ts.forEachChild(
      node,
      (child) => child.getStart(source) <= start && start < child.getEnd() ? child : undefined,
    );
  }
  while (!ts.isSourceFile(node.parent) && !isProbed(node)) node = node.parent;
  return node;
}

function isProbed(node: ts.Node): boolean {
  const { parent } = node;
  if (ts.isStatement(node)) return !ts.isBlock(node);
  if (ts.isArrowFunction(parent)) return node === parent.body;
  if (ts.isConditionalExpression(parent)) return node !== parent.condition && ts.isExpression(node);
  return (ts.isPropertyDeclaration(parent) || ts.isParameter(parent)) &&
    node === parent.initializer;
}

/** Whether a statement stands among others, and not alone behind an `if` or a loop. */
function isInList({ parent }: ts.Node): boolean {
  return ts.isBlock(parent) || ts.isSourceFile(parent) || ts.isCaseOrDefaultClause(parent);
}
