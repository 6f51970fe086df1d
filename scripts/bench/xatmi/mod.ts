/**
 * `tpcall` and `tpacall` to an XATMI server, beside the same call from the TypeScript client to a
 * native C worker, through one node. Linux only.
 *
 * @module
 */
import { fileURLToPath } from "node:url";
import { Process } from "../../../tests/support/line_process.ts";
import {
  childrenOf,
  processorMsSince,
  processorTimes,
} from "../../../tests/support/process_use.ts";
import { medianSample } from "../statistics.ts";
import { layOut, whole } from "../table.ts";

/** A rate, and the CPU time of one call in each process, in microseconds. */
export interface CallCost {
  callsPerSecond: number;
  clientUs: number;
  nodeUs: number;
  serverUs: number;
}

/** The medians of all rounds. */
export interface XatmiResult {
  outstanding: number;
  /** The servers' `concurrency`. */
  threads: number;
  xatmi: CallCost;
  native: CallCost;
  /** The rate of XATMI divided by the native one. */
  rateRatio: number;
}

/** The length of each request and reply. */
const BODY_BYTES = 100;
/** Not counted: the node and the TypeScript client are slower until their code is compiled. */
export const WARM_UP_MS = 3_000;
/** One thread is a server's default. With more, the node does not wait for each reply. */
const SETUPS = [{ threads: 1, loads: [1, 64] }, { threads: 64, loads: [64] }];
/** The directory of the programs. */
export const HERE: string = fileURLToPath(new URL(".", import.meta.url));
/** The root of this tree. */
export const ROOT: URL = new URL("../../../", import.meta.url);

/** Measures both in turns. */
export async function measureXatmi(seconds: number, rounds: number): Promise<XatmiResult[]> {
  const directory = await Deno.makeTempDir({ prefix: "muster-bench-" });
  try {
    await build(directory);
    const results: XatmiResult[] = [];
    for (const setup of SETUPS) results.push(...await compare(directory, setup, seconds, rounds));
    return results;
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

/** Builds this tree's programs in `cwd`, with the libraries of the tree at `root`. */
export async function build(cwd: string, root: URL = ROOT): Promise<void> {
  const script = `
    make -s -j2 -C "$1scripts/clients/c" install PREFIX="$PWD" BUILD="$PWD/build"
    export CFLAGS=-O2 PKG_CONFIG_PATH="$PWD/lib/pkgconfig"
    cc $CFLAGS -o native "$0native_worker.c" $(pkg-config --cflags --libs muster)
    cc $CFLAGS -o bare_echo "$0bare_echo.c"
    bin/buildserver -o server -f "$0server.c"
    bin/buildclient -o client -f "$0client.c"
    bin/buildclient -o echo_client -f "$0echo_client.c"`;
  const args = ["-ec", script, HERE, fileURLToPath(root)];
  const { success } = await new Deno.Command("sh", { args, cwd }).spawn().status;
  if (!success) throw new Error("Cannot build the C programs: see Install in docs/c.md");
}

async function compare(
  directory: string,
  { threads, loads }: typeof SETUPS[number],
  seconds: number,
  rounds: number,
): Promise<XatmiResult[]> {
  const programs = [`NATIVE=${directory}/native`, `XATMI=${directory}/server`];
  await using node = new Process([
    "--allow-run",
    `${HERE}peer.ts`,
    "node",
    `${threads}`,
    ...programs,
  ]);
  const address = (await node.lineLike(/^ready /)).slice("ready ".length);
  await using nativeClient = new Process(
    [`${HERE}peer.ts`, "client", address, "NATIVE", `${BODY_BYTES}`],
  );
  await using xatmiClient = new Process({
    command: [`${directory}/client`, "XATMI"],
    env: { MUSTER_CLUSTERIP: address, MUSTER_CONTEXT: "none", MUSTER_DIRECT: "off" },
  });
  const contenders = [meter(xatmiClient, node), meter(nativeClient, node)] as const;
  for (const measure of contenders) await measure(64, WARM_UP_MS);
  const results: XatmiResult[] = [];
  for (const outstanding of loads) {
    const samples: [CallCost[], CallCost[]] = [[], []];
    for (let round = 1; round <= rounds; round++) {
      console.error(`xatmi: ${outstanding} to ${threads}, round ${round} of ${rounds}`);
      for (const which of round % 2 === 1 ? [0, 1] as const : [1, 0] as const) {
        samples[which].push(await contenders[which](outstanding, seconds * 1_000));
      }
    }
    const [xatmi, native] = [medianSample(samples[0]), medianSample(samples[1])];
    const rateRatio = xatmi.callsPerSecond / native.callsPerSecond;
    results.push({ outstanding, threads, xatmi, native, rateRatio });
  }
  return results;
}

function meter(
  client: Process,
  node: Process,
): (outstanding: number, durationMs: number) => Promise<CallCost> {
  // The server that is not being called is idle.
  const groups = [[client.pid], [node.pid], childrenOf(node.pid)];
  let counted = 0;
  return async (outstanding, durationMs) => {
    const before = groups.map((pids) => pids.map((pid) => ({ pid, times: processorTimes(pid) })));
    await client.write(JSON.stringify({ outstanding, bodyBytes: BODY_BYTES, durationMs }));
    const { callsPerSecond, totalCalls } = JSON.parse(await client.lineLike(/^\{/));
    const [clientUs = NaN, nodeUs = NaN, serverUs = NaN] = before.map((group) =>
      group.reduce((ms, { pid, times }) => ms + processorMsSince(times, pid), 0) * 1_000 /
      (totalCalls - counted)
    );
    counted = totalCalls;
    return { callsPerSecond, clientUs, nodeUs, serverUs };
  };
}

/** Rates, and where the time of a call goes. */
export function xatmiTable(results: readonly XatmiResult[]): string {
  const rows = results.flatMap((result) =>
    (["xatmi", "native"] as const).map((name) => {
      const { callsPerSecond, clientUs, nodeUs, serverUs } = result[name];
      const elapsedUs = 1e6 / callsPerSecond;
      const restUs = elapsedUs - clientUs - nodeUs - serverUs;
      return [
        name,
        whole(result.outstanding),
        whole(result.threads),
        whole(callsPerSecond),
        name === "xatmi" ? `${whole(result.rateRatio * 100)} %` : "",
        ...[elapsedUs, clientUs, nodeUs, serverUs].map((us) => us.toFixed(1)),
        result.outstanding === 1 ? restUs.toFixed(1) : "-",
      ];
    })
  );
  const heading = ["", "in flight", "threads", "calls/s", "ratio", "us/call"];
  return [
    "CPU microseconds a call in each process. The rest is time in which none of them runs.",
    layOut([[...heading, "client", "node", "server", "rest"], ...rows]),
  ].join("\n");
}
