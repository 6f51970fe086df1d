/**
 * What only a rolling upgrade from 0.8.0 needs. The next release empties this directory, and the
 * type checker then shows each place that used it. Stored data is not its subject: see
 * `migrations`.
 *
 * @module
 */
export {
  BACKUP_JOBS_REVISION,
  hasUnverifiedTags,
  noteOnOldMember,
  onlyIfWhole,
  PREVIOUS_MANIFEST_FORMAT,
} from "./backup_jobs.ts";
export {
  ANNOUNCED_CAPABILITIES,
  ANNOUNCED_TAG,
  knowsOwnUser,
  unstatedVersion,
} from "./capabilities.ts";
export {
  ACCEPTS_NEEDS_RESTART,
  MOVE_NEEDS_UPGRADE,
  PREVIOUS_APPS,
  PROJECTS_NEED_COMMAND,
  PROJECTS_NEED_UPGRADE,
  REFUSES_REFERENCES,
  withProblems,
  withVersionMarks,
} from "./deploys.ts";
export { HAS_APPARMOR_PROFILE, ISOLATES_BY_DEFAULT } from "./isolation.ts";
export { ASK_AGAIN_IF_ISOLATED, PREVIOUS_SECRETS } from "./secret_values.ts";
