/** The format of backups and of most data directories. Format 1 is a subset of it. */
export const LATEST_FORMAT = 2;

/**
 * The format of a data directory that has held a volume with an image's users. Versions before
 * 0.8.0 could neither read nor delete all of its files.
 */
export const IMAGE_USERS_FORMAT = 3;
