/** The first release whose secured nodes isolate their applications without being told. */
export const ISOLATES_BY_DEFAULT = "0.9.0";
