import type { Health } from "../../access/node_health.ts";
import { formatBytes } from "../../terminal/mod.ts";
import { MACHINE_PROGRESS_MAX_MS, MACHINE_PROGRESS_MS } from "./limits.ts";
import type { Session } from "./session.ts";

/**
 * Follows the releases that a host receives and unpacks. The returned function prints their
 * progress, and says whether any has got further.
 */
export function watchArrivals(session: Session, destination: string): (health: Health) => boolean {
  const { clock } = session.context.ports();
  // Only a new maximum counts, so that a transfer which keeps starting again ends the wait. A retry
  // that has kept some layers has a smaller total, and so its own maximum.
  const furthest = new Map<string, number>();
  let printAt = clock.now();
  let pauseMs = MACHINE_PROGRESS_MS;
  return ({ arrivals = [] }) => {
    const lines: string[] = [];
    for (const { app, step, bytes, totalBytes } of arrivals) {
      const key = `${app} ${step} ${totalBytes}`;
      if (bytes <= (furthest.get(key) ?? 0)) continue;
      furthest.set(key, bytes);
      lines.push(`${step} ${app}, ${formatBytes(bytes)} of ${formatBytes(totalBytes)}`);
    }
    if (lines.length === 0) return false;
    if (clock.now() >= printAt) {
      printAt = clock.now() + pauseMs;
      pauseMs = Math.min(2 * pauseMs, MACHINE_PROGRESS_MAX_MS);
      session.say(lines.join("; "), { destination });
    }
    return true;
  };
}
