/**
 * `muster status`, which renders the cluster's health: see `monitoring/health`.
 *
 * | owns                                        | file            |
 * |---------------------------------------------|-----------------|
 * | `muster status`                             | `command.ts`    |
 * | the sections, and fitting them on a screen  | `overview.ts`   |
 * | the fields of `--json`                      | `document.ts`   |
 * | problems, warnings, events and advice       | `findings.ts`   |
 * | the table of hosts                          | `hosts.ts`      |
 * | the tables of applications and of databases | `apps.ts`       |
 * | backups and alerts                          | `safeguards.ts` |
 * | tables that fold their healthy rows         | `listing.ts`    |
 *
 * @module
 */
export { overviewLines } from "./overview.ts";
export { statusCommand } from "./command.ts";
