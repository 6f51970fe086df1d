/** The bounds of an application's `services.json`, each with its unit and rationale. */

/** Bytes of a serialized `services.json`: each release stores it in the replicated log. */
export const APPLICATION_BYTES = 65_536;
/** Queues, and schedules, that an application declares: each takes a write during a deploy. */
export const DECLARATIONS = 256;
/** Milliseconds of the longest `hookTimeoutMs`, a day: no other deploy can begin meanwhile. */
export const HOOK_MAX_MS = 86_400_000;
/** Environment variables that one note to the operator lists: they fill about two lines. */
export const NOTED_VARIABLES = 10;
/** Paths in a build's `outputs`. Each uploaded file is compared with them all. */
export const OUTPUTS = 64;
/** Volumes of one application. Each is checked whenever a program starts. */
export const VOLUMES = 16;
/** Programs in one application's `uses`. Each is a listening socket on its members. */
export const USES = 32;
/** Host names in one application's `names`. Each has an address in a network of 256. */
export const NAMES = 250;
/** Distinct ports that `names` leads to. Each is a listening socket in every sandbox. */
export const NAMED_PORTS = 256;
/** Milliseconds for a volume's `backup` command, by default: until the next hourly backup. */
export const BACKUP_COMMAND_MS = 3_600_000;
/** Milliseconds for a `backup` command at most, 12 hours: no other backup starts meanwhile. */
export const BACKUP_COMMAND_MAX_MS = 43_200_000;
/** Characters of an image's reference or path: a name of 255, a tag of 128 and a digest fit. */
export const IMAGE_SOURCE_CHARACTERS = 512;
/** Different images of an application: twice what services that share volumes usually have. */
export const APP_IMAGES = 8;
/**
 * Milliseconds for an image's program with `tcp` or `check` to start, by default: a database may
 * recover or upgrade its data.
 */
export const IMAGE_DAEMON_START_MS = 120_000;
