/** The scenarios of `--wait` that limit what waiting costs visitors. They need an idle machine. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { request } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import { HOLD_MS } from "../../../lib/hosting/apps/standby/limits.ts";
import type { IsolatedHost } from "../support/isolated_host.ts";
import { PORT } from "./application.ts";
import { type Fault, inject } from "./faults.ts";
import { holdAt } from "./gates.ts";
import type { Scenario, StandbyLab } from "./lab.ts";
import { processesOf, PROXY } from "./processes.ts";
import type { Visit } from "./visitors.ts";

const MEBIBYTE = 1_048_576;
/** A response that takes longer is part of a *stall*. */
const SLOW_MS = 500;
/** The wait for a round, and then for the commit of "behind". */
const LONGEST_MS = HOLD_MS + 1_000;
/** Longer than the silence after which a round fails, so that it is tried again. */
const OUTAGE_MS = 30_000;
/** The back-off allows a stall after 2, 8, 32 and 128 s, and the upload's end brings one more. */
const UPLOAD_STALLS = 5;
const PROXY_GROWTH_BYTES = 32 * MEBIBYTE;

/** A part of an upload. Without a rate, it is sent as fast as possible. */
type Stretch = { readonly mebibytes: number; readonly perSecond?: number };

export const STALLS: Record<string, Scenario> = {
  "stall-dead-standby": withoutStandby("kill"),
  "stall-frozen-standby": withoutStandby("freeze"),
  "stall-fast-upload": uploading([{ mebibytes: 2_048 }]),
  // Throughout, that rate would take 17 minutes. So it trickles at a small, middle and full size.
  "stall-trickling-upload": uploading([
    { mebibytes: 60, perSecond: 2 },
    { mebibytes: 240, perSecond: 20 },
    { mebibytes: 80, perSecond: 2 },
    { mebibytes: 1_588, perSecond: 80 },
    { mebibytes: 80, perSecond: 2 },
  ]),

  async "stall-large-response"(lab, { holder, standby }) {
    const [proxy] = processesOf(holder, PROXY);
    assert(proxy, "The holder has no proxy");
    const before = residentBytes(proxy.pid);
    const release = await holdAt(standby, "send");
    const sentAt = Date.now();
    let peak = before;
    const sampling = setInterval(() => peak = Math.max(peak, residentBytes(proxy.pid)), 20);
    const response = await lab.visitors.fetch(holder.address, "/large?1024", { method: "POST" })
      .finally(() => clearInterval(sampling));
    const heldMs = Date.now() - sentAt;
    release();
    let bytes = 0;
    for await (const piece of response.body ?? []) bytes += piece.length;
    assertEquals(bytes, 1_024 * MEBIBYTE);
    const growth = `the proxy grew by ${((peak - before) / MEBIBYTE).toFixed(1)} MiB`;
    lab.remarks.push(`1 GiB was held for ${heldMs} ms, and ${growth}`);
    assert(heldMs > HOLD_MS / 2, "The response was not held");
    assert(peak - before < PROXY_GROWTH_BYTES, growth);
  },
};

function withoutStandby(fault: Fault): Scenario {
  return async (lab, { standby, third }) => {
    await lab.makeMaster(third);
    await lab.untilInSync();
    const since = Date.now();
    const undo = await inject(lab, fault, standby);
    await delay(OUTAGE_MS);
    const visits = lab.visitors.visits.filter(({ entry }) => entry !== standby.address);
    await undo();
    checkStalls(lab, visits, since, 1);
  };
}

function uploading(stretches: readonly Stretch[]): Scenario {
  return async (lab, { holder }) => {
    const since = Date.now();
    await upload(holder, stretches);
    lab.remarks.push(`the upload took ${Math.round((Date.now() - since) / 1_000)} s`);
    await delay(LONGEST_MS);
    await lab.untilInSync();
    lab.remarks.push(`in sync after ${Math.round((Date.now() - since) / 1_000)} s`);
    checkStalls(lab, lab.visitors.visits, since, UPLOAD_STALLS);
    await (await lab.visitors.fetch(holder.address, "/large", { method: "DELETE" })).bytes();
  };
}

async function upload({ address }: IsolatedHost, stretches: readonly Stretch[]): Promise<void> {
  const piece = randomBytes(MEBIBYTE / 8);
  const bytes = stretches.reduce((sum, { mebibytes }) => sum + mebibytes * MEBIBYTE, 0);
  const headers = { "content-length": bytes };
  const sent = request({ host: address, port: PORT, method: "PUT", path: "/large", headers });
  const responded = once(sent, "response");
  for (const { mebibytes, perSecond = Infinity } of stretches) {
    const startedAt = Date.now();
    for (let done = 0; done < mebibytes; done += piece.length / MEBIBYTE) {
      if (!sent.write(piece)) await once(sent, "drain");
      const aheadMs = startedAt + 1_000 * done / perSecond - Date.now();
      if (aheadMs > 0) await delay(aheadMs);
    }
  }
  sent.end();
  const [response] = await responded;
  assertEquals(response.resume().statusCode, 200);
}

/** Slow requests that overlap count as one stall. */
function checkStalls(lab: StandbyLab, all: readonly Visit[], since: number, most: number): void {
  const visits = all.filter(({ endedAt }) => endedAt > since)
    .toSorted((one, other) => one.sentAt - other.sentAt);
  const stalls: { from: number; to: number }[] = [];
  for (const { sentAt, endedAt } of visits.filter((visit) => latencyOf(visit) > SLOW_MS)) {
    const last = stalls.at(-1);
    // The next round's responses may have been sent just before this one ended.
    if (last && sentAt < last.to - SLOW_MS) last.to = Math.max(last.to, endedAt);
    else stalls.push({ from: sentAt, to: endedAt });
  }
  const latencies = visits.map(latencyOf).toSorted((one, other) => one - other);
  const [p50, p90, p99, longest = 0] = [0.5, 0.9, 0.99, 1]
    .map((share) => latencies[Math.ceil(share * latencies.length) - 1]);
  const times = stalls.map(({ from, to }) => `${to - from} ms at ${(from - since) / 1_000} s`);
  const summary = `${visits.length} requests with p50 ${p50}, p90 ${p90}, p99 ${p99} and at most ` +
    `${longest} ms; stalls: ${times.join(", ") || "none"}`;
  lab.remarks.push(summary);
  assert(visits.every(({ isAcknowledged }) => isAcknowledged), `Some have failed of ${summary}`);
  assert(stalls.length <= most && longest <= LONGEST_MS, `Visitors were stalled: ${summary}`);
}

function latencyOf({ sentAt, endedAt }: Visit): number {
  return endedAt - sentAt;
}

function residentBytes(pid: number): number {
  return 1_024 * Number(/^VmRSS:\s*(\d+)/m.exec(Deno.readTextFileSync(`/proc/${pid}/status`))?.[1]);
}
