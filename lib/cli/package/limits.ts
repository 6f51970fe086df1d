/** Bytes of an unpacked archive: five times a package, which is read into memory. */
export const UNPACKED_BYTES = 536_870_912;
