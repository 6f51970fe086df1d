/**
 * Records the public API of a release in `tests/releases`, once its commit is in `RELEASES`:
 *
 *     deno run -A scripts/dev/api_snapshot.ts COMMIT && deno fmt
 *
 * The snapshot is TypeScript that names every export and member, so `deno check` fails when one is
 * removed. It also lists the error codes, commands and flags, which a test compares.
 *
 * @module
 */
import ts from "typescript";
import { mainOf, RELEASES } from "../../tests/support/release.ts";

/** Types whose meaning a later release changed; the upgrade notes name each. */
const CHANGED: readonly string[] = ["9ed6436e KeyValue"];

/** The entry points besides `lib/mod.ts`, by their names in `exports`. */
const OTHER_ENTRIES: Readonly<Record<string, string>> = {
  client: "lib/connect/mod.ts",
  testing: "lib/testing/mod.ts",
};

function exportLines(commit: string, entry: string, namespace: string): string[] {
  const program = ts.createProgram([entry], { target: ts.ScriptTarget.ESNext, strict: true });
  const checker = program.getTypeChecker();
  const source = program.getSourceFile(entry) as ts.SourceFile;
  return checker.getExportsOfModule(checker.getSymbolAtLocation(source) as ts.Symbol)
    .flatMap((exported) => {
      if (CHANGED.includes(`${commit} ${exported.name}`)) return [];
      const isAlias = (exported.flags & ts.SymbolFlags.Alias) !== 0;
      const symbol = isAlias ? checker.getAliasedSymbol(exported) : exported;
      if ((symbol.flags & ts.SymbolFlags.Type) === 0) return [];
      const type = checker.getDeclaredTypeOfSymbol(symbol);
      const declaration = symbol.declarations?.[0] as ts.InterfaceDeclaration;
      const required = declaration.typeParameters?.filter((each) => !each.default) ?? [];
      const name = `${namespace}.${exported.name}` +
        (required.length === 0 ? "" : `<${required.map(() => "never")}>`);
      const members = (type.isClassOrInterface() ? type.getProperties() : [])
        .map((member) => member.name).filter((member) => /^[a-z]/i.test(member));
      return [members.length === 0 ? `${name},` : `Pick<${name}, "${members.join('" | "')}">,`];
    });
}

/** The flags of a command and of its subcommands, from their help. */
async function flagsOf(main: string, command: string): Promise<Record<string, string>> {
  const args = ["run", "--quiet", main, ...command.split(" ").filter(Boolean), "--help"];
  const { stdout } = await new Deno.Command(Deno.execPath(), { args }).output();
  const help = new TextDecoder().decode(stdout);
  const flags = [...help.matchAll(/^ {2,6}(?:-\w, )?(--[\w-]+)/gm)].map(([, flag]) => flag);
  const all = { [command]: flags.join(" ") };
  // The main help lists its commands under topics.
  const sections = help.matchAll(/^(?!Usage|Example)[A-Z].*:\n((?: .*\n)+)/gm);
  const list = Array.from(sections, ([, lines]) => lines).join("");
  for (const [, name] of list.matchAll(new RegExp(`^  ${command} ?([a-z][a-z-]*)  `, "gm"))) {
    if (!command.includes(" ")) {
      Object.assign(all, await flagsOf(main, `${command} ${name}`.trim()));
    }
  }
  return all;
}

const commit = RELEASES.find((each) => each === Deno.args[0]);
if (commit === undefined) throw new TypeError(`Name a release: ${RELEASES.join(", ")}`);
const main = await mainOf(commit);
const inRelease = (path: string): string => main.replace(/main\.ts$/, path);
const { exports } = JSON.parse(await Deno.readTextFile(inRelease("deno.json")));
const others = Object.entries(OTHER_ENTRIES).filter(([name]) => exports[`./${name}`] !== undefined);
const entries: [name: string, path: string][] = [["api", "lib/mod.ts"], ...others];
const values = await import(inRelease("lib/mod.ts"));
const otherValues: Record<string, string[]> = {};
for (const [, path] of others) otherValues[path] = Object.keys(await import(inRelease(path)));
await Deno.writeTextFile(
  new URL(`../../tests/releases/api_${commit}.ts`, import.meta.url),
  `// The public API of release ${commit}, written by scripts/dev/api_snapshot.ts.
${entries.map(([name, path]) => `import type * as ${name} from "../../${path}";`).join("\n")}

export type Types = [
${entries.flatMap(([name, path]) => exportLines(commit, inRelease(path), name)).join("\n")}
];

export const VALUES = ${JSON.stringify(Object.keys(values))};

export const OTHER_VALUES = ${JSON.stringify(otherValues)};

export const CODES = ${JSON.stringify(Object.keys(values.CODES))};

export const FLAGS = ${JSON.stringify(await flagsOf(main, ""), null, 2)};
`,
);
