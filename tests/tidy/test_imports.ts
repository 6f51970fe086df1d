/**
 * The direction of imports outside the program: `tests` → `scripts` and `tests/prove` →
 * `tests/support` → `lib`. The benchmarks and the proofs share their labs.
 *
 * @module
 */

const SUPPORT = "tests/support/";
const PROOFS = "tests/prove/";

/** What `tests/support` may import of the scripts: they build the product under test. */
const BUILDERS: readonly string[] = ["scripts/package/installed.ts", "scripts/package/npm.ts"];

/** The paths that these rules name. A test checks that they exist. */
export const TEST_IMPORT_PATHS: readonly string[] = BUILDERS;

/** What is wrong with an import of a test or a script. */
export function testImportFaults(path: string, specifier: string): string[] {
  if (!specifier.startsWith(".")) return [];
  const target = new URL(specifier, `file:///${path}`).pathname.slice(1);
  return mayImport(path, target) ? [] : [`${target} is shared: move it to ${SUPPORT}`];
}

function mayImport(path: string, target: string): boolean {
  if (target.startsWith(SUPPORT) || !/^(tests|scripts)\//.test(target)) return true;
  if (path.startsWith(SUPPORT)) return BUILDERS.includes(target);
  if (isScript(path)) return isScript(target);
  return !target.startsWith(`${PROOFS}support/`);
}

function isScript(path: string): boolean {
  return path.startsWith("scripts/") || path.startsWith(PROOFS);
}
