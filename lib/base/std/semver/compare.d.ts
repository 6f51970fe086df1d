import type { SemVer } from "./parse.d.ts";
export function compare(a: SemVer, b: SemVer): 1 | 0 | -1;
