/**
 * The stored releases of applications, in the release table and on the members that run them.
 *
 * | owns                                       | file                  |
 * |--------------------------------------------|-----------------------|
 * | a program's entry in a release             | `programs.ts`         |
 * | the format of a member's saved state       | `agent_format.ts`     |
 * | the revision of a database's scripts       | `scripts_revision.ts` |
 * | the notes of those scripts                 | `copy_note.ts`        |
 *
 * @module
 */
export { upgradedAgentFormat } from "./agent_format.ts";
export { codeOfNote } from "./copy_note.ts";
export { upgradedProgram } from "./programs.ts";
export { scriptsRevisionIn } from "./scripts_revision.ts";
