/**
 * How long the cluster takes to do without a host that was killed or went silent.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert } from "@std/assert";
import {
  type HostNodes,
  typeOn,
  until,
  untilHealthy,
} from "../../../tests/prove/support/host_nodes.ts";
import type { IsolatedHost } from "../../../tests/prove/support/isolated_host.ts";
import type { NetworkLab } from "../../../tests/prove/support/network_lab.ts";
import { median } from "../statistics.ts";

const PORT = 7000;
const WEB = {
  command: ["node", "web_server.mjs"],
  http: { port: PORT, bind: "0.0.0.0", forward: true },
};
const WEB_PROCESS = "^[^ ]*node web_server";
const SINGLETON = { command: ["sleep", "86400"], protocol: "none", singleton: true };
const SINGLETON_PROCESS = "^[^ ]*sleep 86400";
/** How long a host stays silent: too short for its replica to be replaced. */
const SILENT_MS = 8_000;
/** A request that takes longer has gone to the lost host. */
const REQUEST_MS = 300;

/** The median milliseconds of each recovery, including the program's start. */
export async function measureRecovery(
  lab: NetworkLab,
  nodes: HostNodes,
  laptop: IsolatedHost,
  hosts: readonly IsolatedHost[],
  rounds: number,
): Promise<Record<string, number>> {
  type Recovery = (lost: IsolatedHost, idle: IsolatedHost) => Promise<number>;
  const measure = async (program: object, process: string, recover: Recovery) => {
    const file = { name: "recovery", programs: { program } };
    laptop.write("app", { "services.json": JSON.stringify(file) });
    await typeOn(laptop, "muster deploy app");
    const samples: number[] = [];
    while (samples.length < rounds) {
      await until("the program runs", () => hosts.some((host) => host.runs(process)));
      const lost = hosts.find((host) => host.runs(process));
      const idle = hosts.find((host) => !host.runs(process));
      assert(lost && idle, "Only some hosts must run the program");
      samples.push(await recover(lost, idle));
      await untilHealthy(laptop);
      // A returning member starts its stored placement, until it hears of the current one.
      await delay(3_000);
    }
    await typeOn(laptop, "muster undeploy recovery");
    return median(samples);
  };
  const kill = async (lost: IsolatedHost, hasRecovered: () => boolean | Promise<boolean>) => {
    const killedAt = performance.now();
    await nodes.powerOff(lost);
    await until("another host has taken over", hasRecovered);
    const ms = performance.now() - killedAt;
    await nodes.powerOn(lost);
    return ms;
  };
  return {
    "new requests avoid a silent host": await measure(
      { ...WEB, replicas: 2 },
      WEB_PROCESS,
      (lost, idle) => lastSlowRequestMs(idle).finally(lab.cut(lost.address)),
    ),
    "a killed host's replica serves elsewhere": await measure(
      { ...WEB, replicas: 1 },
      WEB_PROCESS,
      (lost, idle) => kill(lost, () => serves(idle)),
    ),
    "a killed host's singleton runs elsewhere": await measure(
      SINGLETON,
      SINGLETON_PROCESS,
      (lost) => kill(lost, () => hosts.some((at) => at !== lost && at.runs(SINGLETON_PROCESS))),
    ),
  };
}

/** Sends requests for `SILENT_MS`, and returns when the last one began that was slow or failed. */
async function lastSlowRequestMs(host: IsolatedHost): Promise<number> {
  const requests: Promise<number>[] = [];
  for (const start = performance.now(); performance.now() < start + SILENT_MS; await delay(20)) {
    const sentMs = performance.now() - start;
    requests.push(serves(host).then((isServed) => isServed ? 0 : sentMs));
  }
  return Math.max(...await Promise.all(requests));
}

function serves({ address }: IsolatedHost): Promise<boolean> {
  return fetch(`http://${address}:${PORT}/`, { signal: AbortSignal.timeout(REQUEST_MS) })
    .then((response) => response.text().then(() => response.ok)).catch(() => false);
}
