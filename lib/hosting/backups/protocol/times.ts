/** A time as `--at` takes it. Without its milliseconds, it could fall outside its period. */
export function exactTime(unixMs: number): string {
  return new Date(unixMs).toISOString();
}
