export interface SemVer {
  major: number;
  minor: number;
  patch: number;
}
export function parse(value: string): SemVer;
