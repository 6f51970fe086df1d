/**
 * What it costs that responses wait for the standby: one application, deployed with and without
 * `wait` in turn. `standby.ts` runs it.
 *
 * @module
 */
import { randomBytes } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { outputOf } from "../../tests/support/output_of.ts";
import type { IsolatedHost } from "../../tests/prove/support/isolated_host.ts";
import { NetworkLab } from "../../tests/prove/support/network_lab.ts";
import { POLL_MS, requestStamp, StandbySite } from "./standby_site.ts";
import { median, medianSample } from "./statistics.ts";
import { layOut, whole } from "./table.ts";

const FILE_BYTES = 1_000;
/** A database of 10 MB. */
const ROWS = 10_000;
const UPLOAD: RequestInit = { method: "POST", body: new Uint8Array(randomBytes(200_000)) };
const UPLOADERS = 32;

type Figures = Record<"getMs" | "postMs" | "uploadMs" | "commitMs" | "uploadsPerSecond", number>;

/** The samples of either setting. A latency is the median of a sample's requests. */
export interface WaitReport {
  readonly waiting: readonly Figures[];
  readonly notWaiting: readonly Figures[];
  /** What the standby was instead of in sync, while `waiting` was measured. */
  readonly lapses: readonly string[];
}

/** Takes `samples` of each setting, with `requests` of each kind, and five times as many at once. */
export async function measureWaits(
  samples = 3,
  files = 100_000,
  requests = 200,
): Promise<WaitReport> {
  const lab = await NetworkLab.enter();
  await using site = new StandbySite(lab, { files, fileBytes: FILE_BYTES, rows: ROWS });
  const waiting: Figures[] = [];
  const notWaiting: Figures[] = [];
  const lapses = new Set<string>();
  try {
    await site.start();
    while (waiting.length < samples) {
      notWaiting.push(await measure(await prepare(site, false), requests));
      const measured = measure(await prepare(site, true), requests);
      await Promise.all([measured, noteLapses(site, measured, lapses)]);
      waiting.push(await measured);
      console.error(JSON.stringify([notWaiting.at(-1), waiting.at(-1)]));
    }
  } catch (error) {
    console.error(site.nodes.lines.join("\n"));
    throw error;
  }
  return { waiting, notWaiting, lapses: [...lapses] };
}

/** The results as text. */
export function waitTable(report: WaitReport): string {
  const on = medianSample(report.waiting);
  const off = medianSample(report.notWaiting);
  const latency = (key: keyof Figures) =>
    [off[key], on[key], on[key] - off[key]].map((ms) => ms.toFixed(2));
  const rates = [off.uploadsPerSecond, on.uploadsPerSecond].map(whole);
  const share = `${whole(100 * on.uploadsPerSecond / off.uploadsPerSecond)} %`;
  const table = layOut([
    ["", "wait: false", "wait: true", "change", "target"],
    ["GET, ms", ...latency("getMs"), "1"],
    ["POST that writes nothing, ms", ...latency("postMs"), "1"],
    ["upload of 200 kB, ms", ...latency("uploadMs"), "25"],
    ["SQLite commit, ms", ...latency("commitMs"), "25"],
    [`${UPLOADERS} uploaders, per second`, ...rates, share, "50 %"],
  ]);
  const verdict = report.lapses.length === 0
    ? "The standby was in sync throughout."
    : `These figures are void, since the standby was not always in sync: ${report.lapses}`;
  return `${table}\n${verdict}`;
}

/** Deploys, and returns the holder once the standby has caught up. */
async function prepare(site: StandbySite, wait: boolean): Promise<IsolatedHost> {
  await site.deploy({ standby: { wait } });
  const { holder } = await site.awaitRound(0);
  await timed(holder, "/fill-log", { method: "POST" });
  await site.awaitRound();
  await outputOf(["sync", "-f", "."], site.directory);
  return holder;
}

async function measure(holder: IsolatedHost, requests: number): Promise<Figures> {
  const latencyOf = async (path: string, init: RequestInit, count = requests) => {
    const times: number[] = [];
    while (times.length < count) times.push(await timed(holder, path, init));
    return median(times);
  };
  const post = { method: "POST", body: "0" };
  // This only warms the code up.
  await latencyOf("/nothing", post, 3 * requests);
  const getMs = await latencyOf("/nothing", {});
  const postMs = await latencyOf("/nothing", post);
  const uploadMs = await latencyOf("/uploads", UPLOAD);
  const commitMs = await latencyOf("/", post);
  const each = Math.ceil(5 * requests / UPLOADERS);
  const startedAt = performance.now();
  await Promise.all(Array.from({ length: UPLOADERS }, () => latencyOf("/uploads", UPLOAD, each)));
  const uploadsPerSecond = 1_000 * UPLOADERS * each / (performance.now() - startedAt);
  return { getMs, postMs, uploadMs, commitMs, uploadsPerSecond };
}

/** Returns the milliseconds that a request took. */
async function timed(host: IsolatedHost, path: string, init: RequestInit): Promise<number> {
  const startedAt = performance.now();
  if (await requestStamp(host, init, path) === undefined) throw new Error(`${path} has failed`);
  return performance.now() - startedAt;
}

/** Responses do not wait for a standby that is behind, which would flatter the figures. */
async function noteLapses(
  site: StandbySite,
  measured: Promise<unknown>,
  lapses: Set<string>,
): Promise<void> {
  let isOver = false;
  measured.catch(() => {}).finally(() => isOver = true);
  while (!isOver) {
    await delay(POLL_MS);
    const { standby } = await site.volumeView() ?? {};
    // With `wait` and without `maxLossMs`, a standby is ready only while it is in sync.
    if (standby?.state !== "ready") lapses.add(standby?.problem ?? `${standby?.state}`);
  }
}
