/** Values of a job's `at`, in milliseconds, that every client refuses, with the reading it names. */
export const MISREAD_TIMES: readonly { at: number; reading: RegExp }[] = [
  { at: 1_800_000_000, reading: /in seconds/ },
  { at: 1_800_000_000_000_000, reading: /microseconds/ },
  { at: 3_600_000, reading: /a duration/ },
];
