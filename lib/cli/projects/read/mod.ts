/**
 * Reads a Compose project with Docker's own parser.
 *
 * @module
 */
export type { ComposeProject, LocalPath, ProjectOptions, VariableUse } from "./project.ts";
