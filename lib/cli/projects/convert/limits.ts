/** The bounds of the conversion, each with its unit and rationale. */

/** Characters of an application's or volume's name, as `services.json` allows. */
export const SAFE_NAME_CHARACTERS = 63;
/** Characters of a generated secret's name before its digest: enough to recognize it. */
export const SECRET_LABEL_CHARACTERS = 48;
/** Characters before a host name that are searched for a scheme or key: more than either has. */
export const CONTEXT_CHARACTERS = 64;
/** Files among a database's init scripts: fewer than are examined of a mounted directory. */
export const INIT_SCRIPTS = 200;
/** Milliseconds that a service has to start, at least: Docker has no limit, and a JVM is slow. */
export const SERVICE_START_MS = 120_000;
/** The milliseconds for a service with a volume: as long as a node allows for setting one up. */
export const VOLUME_START_MS = 600_000;
/** Milliseconds of a program's longest time limit, as `services.json` allows. */
export const LONGEST_MS = 3_600_000;
/** The highest `uid` of a secret's mount, as `services.json` allows. A higher user runs as this. */
export const HIGHEST_UID = 65_535;
