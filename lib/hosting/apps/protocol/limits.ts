/** The bounds of requests about applications, each with its unit and rationale. */

/** Members that take part in a rollout, and approvals of an application: each is in its record. */
export const APP_MEMBERS = 256;
/** Characters of a deploy's message: a commit subject fits. */
export const MESSAGE_CHARACTERS = 256;
/** Milliseconds that one `follow` may wait. A client that has vanished is forgotten by then. */
export const FOLLOW_WAIT_MS = 30_000;
/** Words of a command for `muster exec`: a shell pattern may expand to many. */
export const EXEC_WORDS = 4_096;
/** Bytes of a command's input or output in one chunk: as base64, they fit a stream's chunk. */
export const EXEC_CHUNK_BYTES = 48_000;
/** Bytes of a release's records of its images, as JSON: usually 2 kB, and 10 kB for 127 layers. */
export const IMAGE_RECORD_BYTES = 32_768;
/** Names of one kind in a deletion: at least as many as a cluster can have secrets. */
export const PURGED_NAMES = 4_096;
/** Host names of a project in a plan: more than can have certificates, so that it says why not. */
export const PLANNED_HOSTS = 4_096;
/** Paths that one `muster volume compare` may name: each file is tested against all of them. */
export const COMPARED_PATHS = 256;
/** Bytes of applications in one page of a list: with the rest of the reply, they fit a frame. */
export const LIST_PAGE_BYTES = 786_432;
