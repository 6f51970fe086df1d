/**
 * Shell completion, generated from the same command and flag tables as the help.
 *
 *     muster completions bash ──► script: commands and flags, known without starting anything
 *                                    └─ anything else ─► muster __complete WORDS… ─► the cluster
 *
 * An argument's kind comes from the command's usage: `remove NODE` takes a member. A new command
 * therefore needs no completion code if it uses the existing placeholders.
 *
 * | owns                                    | file              |
 * |-----------------------------------------|-------------------|
 * | the kind of each argument in a usage    | `usage_places.ts` |
 * | parsing a partial command line          | `typed_words.ts`  |
 * | commands and flags                      | `known_words.ts`  |
 * | `muster __complete`, with cluster names | `complete.ts`     |
 * | the shell scripts                       | `shell_script.ts` |
 *
 * @module
 */
export { completeWords } from "./complete.ts";
export { type Shell, SHELLS, shellScript } from "./shell_script.ts";
