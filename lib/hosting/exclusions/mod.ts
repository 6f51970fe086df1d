/**
 * Which files of a project stay on the developer's machine: a deploy does not upload them, and
 * `muster dev` does not serve them.
 *
 * | owns                                          | file             |
 * |-----------------------------------------------|------------------|
 * | the verdict on a path, and its exceptions     | `exclusions.ts`  |
 * | patterns; `.musterignore` and the defaults    | `patterns.ts`    |
 * | what git ignores                              | `git_ignores.ts` |
 * | the files that git tracks                     | `git_index.ts`   |
 * | recognizing a cluster's own credentials       | `credentials.ts` |
 * | reading the project                           | `project_disk.ts`|
 * | bounds                                        | `limits.ts`      |
 *
 * @module
 */
export * from "./credentials.ts";
export * from "./exclusions.ts";
export { repositoryOf } from "./git_ignores.ts";
export * from "./project_disk.ts";
export { escapePattern, ignoreRules, loadPatterns, pathMatcher } from "./patterns.ts";
export type { IgnoreRules, NewPatterns, Patterns } from "./patterns.ts";
