import { capabilityOf, importFaults, isPure } from "./layers.ts";
import { isEmptyName } from "./prose.ts";
import { visitImports } from "./source.ts";
import { TEST_IMPORT_PATHS, testImportFaults } from "./test_imports.ts";

const TOP = new URL("../../", import.meta.url).href;

/** What reaches for IO, time, randomness or the event loop. */
const WORLD: ReadonlySet<string> = new Set([
  "Deno",
  "Date",
  "performance",
  "crypto",
  "globalThis",
  "setTimeout",
  "setInterval",
  "setImmediate",
  "queueMicrotask",
  "requestAnimationFrame",
  "console",
  "localStorage",
  "navigator",
  "Worker",
  "WebSocket",
  "BroadcastChannel",
  "Promise",
  "fetch",
]);

/**
 * Members that reach for it, of objects that else do not; a simulated machine's process is none.
 */
const WORLDLY_MEMBERS: Readonly<Record<string, ReadonlySet<string>>> = {
  Math: new Set(["random"]),
  process: new Set([
    ...["env", "argv", "exit", "stdin", "stdout", "stderr"],
    ...["hrtime", "nextTick", "memoryUsage", "cwd", "pid", "on"],
  ]),
};

/**
 * Pure files that may use promises: they wait on a given clock, or declare or play an async port.
 */
const WAITING_FILES: ReadonlySet<string> = new Set([
  "lib/base/core/waiting/ending.ts",
  "lib/base/core/ports/file_system.ts",
  "lib/base/core/json/listing.ts",
  "lib/base/core/ports/processes.ts",
  "lib/base/core/waiting/retry.ts",
  "lib/base/core/waiting/semaphore.ts",
  "lib/base/core/ports/sql.ts",
  "lib/base/core/shapes/service.ts",
  "tests/support/simulation/scripted_processes.ts",
]);
const WAITING: ReadonlySet<string> = new Set(["async", "await", "Promise"]);

/** Files that may break the rule against late wiring. */
const ASSIGNED_LATE: ReadonlySet<string> = new Set([
  // `Certified.changed` is released API.
  "lib/cluster/security/secured_identity.ts",
  // These change the state of a connection, a stream or stdout, and not a node's parts.
  "lib/messaging/client/silence_watch.ts",
  "lib/base/io/nodejs/worker_streams.ts",
  "lib/base/streams/endpoints.ts",
  "lib/hosting/web/transport/channel.ts",
]);

/** The only file that may listen to an abort signal itself. */
const ON_ABORT = "lib/base/core/waiting/on_abort.ts";

/** These read without a limit: what is embedded in the binary, or what they have just written. */
const READ_OWN_FILES: readonly string[] = [
  "lib/cli/package/embedded_program.ts",
  "lib/hosting/backups/member/consistency/files.ts",
];

/** The files that connect a node's parts. */
const NODE_WIRING: readonly string[] = ["lib/node/wiring.ts", "lib/node/secured_node.ts"];

/** The files that these rules name. A test checks that they exist. */
export const NAMED_FILES: readonly string[] = [
  ...WAITING_FILES,
  ...ASSIGNED_LATE,
  ON_ABORT,
  ...READ_OWN_FILES,
  ...NODE_WIRING,
  ...TEST_IMPORT_PATHS,
];

/**
 * The rules of the tree that a file shows by itself, so that an editor shows them, too. The tables
 * stand in `layers.ts`; `tests/tidy_test.ts` holds the rules to planted faults, and has those of
 * several files.
 */
export default {
  name: "muster",
  rules: {
    "imports": {
      create(context) {
        const path = pathOf(context);
        if (!isOfProgram(path)) return {};
        return visitImports((specifier, node) => {
          for (const message of importFaults(path, specifier)) context.report({ node, message });
        });
      },
    },
    "test-imports": {
      create(context) {
        const path = pathOf(context);
        if (!/^(tests|scripts)\//.test(path)) return {};
        return visitImports((specifier, node) => {
          for (const message of testImportFaults(path, specifier)) {
            context.report({ node, message });
          }
        });
      },
    },
    "pure": {
      create(context) {
        const path = pathOf(context);
        return isPure(path) ? visitWorld(context, path) : {};
      },
    },
    "export-names": {
      create(context) {
        if (capabilityOf(pathOf(context)) === "std") return {};
        return visitExports((name, node) => {
          if (isEmptyName(name)) {
            context.report({ node, message: `the export "${name}" names no idea` });
          }
        });
      },
    },
    "abort-listeners": {
      create(context) {
        const path = pathOf(context);
        if (!isOfProgram(path) || path === ON_ABORT) return {};
        const message = 'thousands may wait for one signal: listen to it by "onAbort" of core';
        return {
          CallExpression(node) {
            const { callee, arguments: [event] } = node;
            const member = callee.type === "ChainExpression" ? callee.expression : callee;
            if (member.type !== "MemberExpression" || member.property.type !== "Identifier") return;
            const isAbort = event?.type === "Literal" && event.value === "abort";
            if (isAbort && member.property.name === "addEventListener") {
              context.report({ node, message });
            }
          },
        };
      },
    },
    "whole-files": {
      create(context) {
        const path = pathOf(context);
        if (!isOfProgram(path) || READ_OWN_FILES.includes(path)) return {};
        const message = "a file may have any size: read it through base/whole_files";
        const check = (node: Deno.lint.Node) => {
          if (node.type !== "Identifier" || !/^read(Text)?File(Sync)?$/.test(node.name)) return;
          context.report({ node, message });
        };
        return {
          'MemberExpression[object.name="Deno"]': ({ property }: Deno.lint.MemberExpression) =>
            check(property),
          ImportDeclaration({ source, specifiers }) {
            if (!source.value.startsWith("node:fs")) return;
            for (const each of specifiers) {
              if (each.type === "ImportSpecifier") check(each.imported);
            }
          },
        };
      },
    },
    "late-wiring": {
      create(context) {
        const path = pathOf(context);
        const isChecked = isOfProgram(path) && capabilityOf(path) !== "std" &&
          !ASSIGNED_LATE.has(path);
        return isChecked ? visitLateWiring(context, path) : {};
      },
    },
    "export-docs": {
      create(context) {
        if (!isOfProgram(pathOf(context))) return {};
        const seen = new Set<string>();
        return visitExports((name, node) => {
          // The overloads of a function share the first one's doc.
          if (!seen.has(name) && !hasDoc(context, node)) {
            context.report({ node, message: `${name} has no doc` });
          }
          seen.add(name);
        });
      },
    },
  },
} satisfies Deno.lint.Plugin;

/** The path of the file that is linted, from the top of the tree. */
function pathOf(context: Deno.lint.RuleContext): string {
  const path = context.filename.replaceAll("\\", "/");
  const { href } = new URL(`file:///${path.replace(/^\/+/, "")}`);
  return href.startsWith(TOP) ? href.slice(TOP.length) : path;
}

function isOfProgram(path: string): boolean {
  return path === "main.ts" || (path.startsWith("lib/") && capabilityOf(path) !== "std");
}

/** Visits each name that is declared where it is exported. */
function visitExports(
  visit: (name: string, node: Deno.lint.Node) => void,
): Deno.lint.LintVisitor {
  const visitDeclared = (
    node: Deno.lint.ExportNamedDeclaration | Deno.lint.ExportDefaultDeclaration,
  ) => {
    for (const id of idsOf(node.declaration)) if (id?.type === "Identifier") visit(id.name, node);
  };
  return { ExportNamedDeclaration: visitDeclared, ExportDefaultDeclaration: visitDeclared };
}

function idsOf(declared: Deno.lint.Node | null): (Deno.lint.Node | null)[] {
  switch (declared?.type) {
    case "VariableDeclaration":
      return declared.declarations.map(({ id }) => id);
    case "ClassDeclaration":
    case "FunctionDeclaration":
    case "TSDeclareFunction":
    case "TSEnumDeclaration":
    case "TSInterfaceDeclaration":
    case "TSTypeAliasDeclaration":
      return [declared.id];
    default:
      return [];
  }
}

/** Whether a doc ends on the line before, but for lines that tell the linter to look away. */
function hasDoc(context: Deno.lint.RuleContext, node: Deno.lint.Node): boolean {
  const before = context.sourceCode.text.slice(0, node.range[0]);
  return /\*\/[ \t]*\n(?:\/\/ deno-lint-ignore[^\n]*\n)*$/.test(before);
}

/**
 * Reports the signs of a dependency that is filled in after construction: a public field with a
 * replaceable default function or a `!`, and an assignment to another object while a node is built.
 */
function visitLateWiring(context: Deno.lint.RuleContext, path: string): Deno.lint.LintVisitor {
  const report = (node: Deno.lint.Node) =>
    context.report({ node, message: "pass it to the constructor, and make it readonly" });
  const assignments = NODE_WIRING.includes(path)
    ? "AssignmentExpression"
    : 'MethodDefinition[kind="constructor"] > FunctionExpression > BlockStatement > ' +
      "ExpressionStatement > AssignmentExpression";
  return {
    PropertyDefinition(node) {
      if (node.readonly || node.key.type === "PrivateIdentifier") return;
      const isDefinite = /^\w+!/.test(context.sourceCode.getText(node));
      if (isDefinite || node.value?.type === "ArrowFunctionExpression") report(node);
    },
    [assignments]({ left }: Deno.lint.AssignmentExpression) {
      if (left.type !== "MemberExpression") return;
      if (!context.sourceCode.getText(left).startsWith("this.")) report(left);
    },
  };
}

/** Reports where a pure file touches IO, time, randomness or the event loop. */
function visitWorld(
  context: Deno.lint.RuleContext,
  path: string,
): Deno.lint.LintVisitor {
  const reported = new Set<number>();
  const report = (node: Deno.lint.Node, word: string) => {
    if (WAITING_FILES.has(path) && WAITING.has(word)) return;
    // A shorthand property is visited twice: as a key, and as a value.
    if (reported.has(node.range[0])) return;
    reported.add(node.range[0]);
    context.report({ node, message: `${capabilityOf(path)} is pure and uses "${word}"` });
  };
  const visitFunction = (node: Deno.lint.Node & { async: boolean }) => {
    if (node.async) report(node, "async");
  };
  return {
    Identifier(node) {
      if (WORLD.has(node.name) && !isOnlyName(node)) report(node, node.name);
    },
    MemberExpression(node) {
      const { object, property } = node;
      if (object.type !== "Identifier" || property.type !== "Identifier") return;
      if (WORLDLY_MEMBERS[object.name]?.has(property.name) === true) {
        report(node, `${object.name}.${property.name}`);
      }
    },
    FunctionDeclaration: visitFunction,
    FunctionExpression: visitFunction,
    ArrowFunctionExpression: visitFunction,
    AwaitExpression: (node) => report(node, "await"),
    ForOfStatement(node) {
      if (node.await) report(node, "await");
    },
  };
}

/**
 * Whether an identifier names a member, a key or a parameter, and so stands for nothing of the
 * world.
 */
function isOnlyName(node: Deno.lint.Identifier): boolean {
  const { parent } = node;
  const isNode = (other: Deno.lint.Node) => other.range[0] === node.range[0];
  switch (parent.type) {
    case "MemberExpression":
      return !parent.computed && isNode(parent.property);
    case "Property":
    case "PropertyDefinition":
    case "MethodDefinition":
    case "TSPropertySignature":
    case "TSMethodSignature":
      return !parent.computed && isNode(parent.key) &&
        !(parent.type === "Property" && parent.shorthand);
    case "TSQualifiedName":
      return isNode(parent.right);
    default:
      return node.typeAnnotation !== undefined;
  }
}
