/** Sends each flood to a new proxy process, while curl asks it for another program's page. */
import { assert, assertMatch } from "@std/assert";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../support/eventually.ts";
import { useOf } from "../../support/process_use.ts";
import { TRANSPORTS } from "./flood_shapes.ts";
import { PORTS } from "./ports.ts";
import type { Check, Site } from "./site.ts";

/** MiB by which the proxy may grow. Most of that is garbage that V8 has yet to collect. */
const GROWTH_MIB = 192;
/** Milliseconds for another client's TLS handshake and request. */
const SERVED_MS = 2_000;

export function floods(isShort: boolean): Check[] {
  const transports = TRANSPORTS.filter(({ name }) => !isShort || name !== "h2c");
  return transports.flatMap((transport) =>
    transport.shapes.map((flood) => ({
      name: `${transport.name}, ${flood.name}`,
      run: (site: Site) =>
        site.withProxy((pid) =>
          endure(site, pid, [transport.name, flood.name], isShort ? 600 : 10_000)
        ),
    }))
  );
}

async function endure(
  site: Site,
  pid: number,
  names: readonly string[],
  durationMs: number,
): Promise<string> {
  await timeVisit(site);
  const before = useOf(pid);
  const args = ["run", "-A", `${import.meta.dirname}/flooder.ts`, ...names];
  const flooder = spawn(Deno.execPath(), args, {
    cwd: site.directory,
    stdio: ["ignore", "pipe", "inherit"],
  });
  const exited = once(flooder, "exit");
  let sent = "";
  createInterface(flooder.stdout).on("line", (line) => sent = line);
  const growthMib = () => Math.round((peakMemory(pid) - before.memory) / 2 ** 20);
  let slowestMs = 0;
  try {
    await eventually("the flood begins", () => sent !== "");
    const endsAt = performance.now() + durationMs;
    while (performance.now() < endsAt && growthMib() <= GROWTH_MIB) {
      await delay(100);
      slowestMs = Math.max(slowestMs, await timeVisit(site));
    }
    assert(flooder.exitCode === null, "The flood ended early");
  } finally {
    flooder.kill("SIGKILL");
    await exited;
  }
  const cpuSeconds = (useOf(pid).cpu - before.cpu).toFixed(1);
  const figures = `${sent}, grew ${growthMib()} MiB, ${cpuSeconds} s of CPU, ` +
    `slowest visit ${slowestMs} ms`;
  assert(growthMib() <= GROWTH_MIB && slowestMs <= SERVED_MS, figures);
  return figures;
}

/** Requests a page, from another address because resets are paced by address. */
async function timeVisit(site: Site): Promise<number> {
  const output = await site.shell(
    `curl -sS -m 5 --interface 127.0.0.2 -w '%{time_total}' https://127.0.0.1:${PORTS.quiet}`,
  );
  assertMatch(output, /^ok/);
  return Math.round(1_000 * Number(output.slice(2)));
}

export function peakMemory(pid: number): number {
  return 1_024 * Number(/VmHWM:\s+(\d+)/.exec(Deno.readTextFileSync(`/proc/${pid}/status`))?.[1]);
}
