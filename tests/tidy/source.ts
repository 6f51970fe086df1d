/** A file of the tree, by its path from the top with forward slashes. */
export interface SourceFile {
  path: string;
  text: string;
}

/** Reads every file under the given files and folders of the tree. */
export function readTree(top: URL, entries: readonly string[]): SourceFile[] {
  const files: SourceFile[] = [];
  const waiting = [...entries];
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    const url = new URL(path, top);
    const info = statOrUndefined(url);
    if (info === undefined) continue;
    if (info.isFile) files.push({ path, text: Deno.readTextFileSync(url) });
    else for (const entry of Deno.readDirSync(url)) waiting.push(`${path}/${entry.name}`);
  }
  return files.sort((a, b) => (a.path < b.path ? -1 : 1));
}

function statOrUndefined(url: URL): Deno.FileInfo | undefined {
  try {
    return Deno.statSync(url);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}

/** An import or a re-export. */
interface Import {
  readonly specifier: string;
  /** Whether it loads with the file: it is neither dynamic nor type-only. */
  readonly isEager: boolean;
}

/** Several tests walk the same imports, and parsing a file is their main cost. */
const IMPORTS = new WeakMap<SourceFile, readonly Import[]>();

/**
 * The specifiers of a file's imports and re-exports: static, of types, or dynamic, in their order.
 */
export function importsOf(file: SourceFile): string[] {
  return IMPORTS.getOrInsertComputed(file, parseImports).map(({ specifier }) => specifier);
}

/** The specifiers that are loaded with a file: neither those of types, nor what it loads later. */
export function loadsOf(file: SourceFile): readonly string[] {
  const imports = IMPORTS.getOrInsertComputed(file, parseImports);
  return imports.filter(({ isEager }) => isEager).map(({ specifier }) => specifier);
}

function parseImports(file: SourceFile): Import[] {
  const imports: Import[] = [];
  const visitor = visitImports((specifier, _, isEager) => imports.push({ specifier, isEager }));
  const rules = { imports: { create: () => visitor } };
  Deno.lint.runPlugin({ name: "read", rules }, file.path, file.text);
  return imports;
}

/** Visits the specifier of each import and re-export, and where it stands. */
export function visitImports(
  visit: (specifier: string, node: Deno.lint.Node, isEager: boolean) => void,
): Deno.lint.LintVisitor {
  const visitSource = (source: Deno.lint.Expression | null, isEager: boolean) => {
    if (source?.type === "Literal" && typeof source.value === "string") {
      visit(source.value, source, isEager);
    }
  };
  return {
    ImportDeclaration: ({ source, importKind }) => visitSource(source, importKind !== "type"),
    ExportNamedDeclaration: ({ source, exportKind }) => visitSource(source, exportKind !== "type"),
    ExportAllDeclaration: ({ source, exportKind }) => visitSource(source, exportKind !== "type"),
    ImportExpression: ({ source }) => visitSource(source, false),
    TSImportType({ argument }) {
      if (argument.type === "TSLiteralType") visitSource(argument.literal, false);
    },
  };
}
