/**
 * Tells the steps of a run and of a restore from outside, by the lab's processes and files.
 *
 * @module
 */
import { readdirSync } from "node:fs";
import { until } from "../support/host_nodes.ts";
import type { Site } from "./site.ts";

const POLL_MS = 8;
const HALFWAY_BYTES = 3_000_000;

/** Waits until a step is in progress. Returns the id of its process, if it has one. */
export type Step = (site: Site) => Promise<number | void>;

/** The steps of a run. `volume` needs `Site.addBulk`. */
export const RUN_STEPS = {
  state: (site) => locking(site, /part=state/),
  release: (site) => locking(site, /part=release/),
  copies: () => running(/^\/run\/muster .* ?stage /),
  volume: () => running(/^\S+restic .*ledger\/books/, isHalfway),
  command: () => running(/^sleep 0\.21 /),
  manifest: (site) => locking(site, /part=manifest/),
  forget: (site) => locking(site, / forget /),
  prune: (site) => locking(site, / prune /),
} satisfies Record<string, Step>;

/** The steps of a restore. The last two have no process. */
export const RESTORE_STEPS = {
  download: () => running(/^\S+restic .* restore /, isHalfway),
  merge: () => running(/^\/run\/muster .* ?merge/),
  stop({ volumes }) {
    const marker = () => textOf(`${volumes}/books/.muster-volume`);
    const before = marker();
    return until("the volume is released", () => marker() !== before, POLL_MS);
  },
  async switch({ volumes }) {
    const label = () => textOf(`${volumes}/books/data/label`);
    const before = label();
    using changes = Deno.watchFs(volumes, { recursive: false });
    for await (const _ of changes) if (label() !== before) return;
  },
} satisfies Record<string, Step>;

/** Waits for a new process whose command line matches. The lab sees only its own processes. */
async function running(pattern: RegExp, isReady = (_pid: number) => true): Promise<number> {
  const all = () => readdirSync("/proc").map(Number).filter(Boolean);
  const earlier = new Set(all());
  let found: number | undefined;
  await until(`${pattern} runs`, () => {
    found = all().find((pid) => !earlier.has(pid) && pattern.test(commandOf(pid)) && isReady(pid));
    return found !== undefined;
  }, POLL_MS);
  return found as number;
}

/** A restic that is killed from then on leaves its lock behind. */
function locking(site: Site, { source }: RegExp): Promise<number> {
  const stale = site.locks();
  const hasLock = () => site.locks().some((name) => !stale.includes(name));
  return running(new RegExp(`^\\S+restic .*${source}`), hasLock);
}

function isHalfway(pid: number): boolean {
  return Number(/wchar: (\d+)/.exec(textOf(`/proc/${pid}/io`))?.[1]) > HALFWAY_BYTES;
}

function commandOf(pid: number): string {
  return textOf(`/proc/${pid}/cmdline`).replaceAll("\0", " ");
}

function textOf(path: string): string {
  try {
    return Deno.readTextFileSync(path);
  } catch {
    return "";
  }
}
