/**
 * Benchmarks the overhead of container images in three cases: deploying a small change to three
 * members, starting a worker, and serving requests through the proxy. It runs in a network
 * namespace, with a real registry.
 *
 * @module
 */
import { randomBytes } from "node:crypto";
import { freePort } from "../../tests/support/free_ports.ts";
import { busyboxLayer, layer } from "../../tests/support/images.ts";
import { inFolder } from "../../tests/support/in_folder.ts";
import { Namespace } from "../../tests/support/namespace.ts";
import { outputOf } from "../../tests/support/output_of.ts";
import { Registry } from "../../tests/support/registry.ts";
import { installedCommand, installedMain } from "../package/installed.ts";
import { type Member, receivedBytes, start, timed } from "./deploy.ts";
import type { BenchFlags } from "./flags.ts";
import { measureStarts, type StartFigures } from "./image_starts.ts";
import { inTurns, programPath } from "./peers.ts";
import { type ProxyFigures, sample, WRK_SCRIPT } from "./proxy.ts";
import { layOut, whole } from "./table.ts";

const PROGRAMS = [
  "bwrap",
  "busybox",
  "docker-registry",
  "node",
  "pasta",
  "podman",
  "skopeo",
  "slirp4netns",
  "wrk",
];
const IMAGE_BYTES = 200e6;
const CHANGE_BYTES = 2e6;
/** Adds a dummy default route. pasta, which gives a container its network, needs one to copy. */
const ROUTE = `ip link add eth0 up type veth peer name end; ip link set end up
  ip address add 10.77.0.1/24 dev eth0; ip route add default via 10.77.0.2`;
/** `ip netns exec` mounts a new `/sys`, which lacks the control groups that Podman looks for. */
const WITH_CGROUPS = [
  "unshare",
  "--cgroup",
  "sh",
  "-ec",
  'mount -t cgroup2 -o ro cgroup2 /sys/fs/cgroup; exec "$@"',
  "sh",
];

/**
 * Medians, by the name of each setup that is compared. The first entry of each record is the
 * baseline.
 */
export interface ImagesReport {
  /** `bytes` is the most that one member received. */
  readonly releases: Record<string, { ms: number; bytes: number }>;
  readonly starts: Record<string, StartFigures>;
  readonly requests: Record<string, ProxyFigures>;
}

interface Fixture {
  readonly folder: string;
  readonly muster: readonly string[];
  readonly registry: Registry;
  readonly rounds: number;
}

/** Runs this module in a network namespace. Returns null unless it has root and all `PROGRAMS`. */
export async function measureImages({ seconds, rounds }: BenchFlags): Promise<ImagesReport | null> {
  if (!PROGRAMS.every(programPath)) return null;
  using namespace = Namespace.make([]);
  if (namespace === undefined) return null;
  await outputOf(namespace.command(["sh", "-ec", ROUTE]), ".");
  const args = [await installedMain(), `${seconds}`, `${rounds}`];
  const command = [...WITH_CGROUPS, Deno.execPath(), "run", "-A", import.meta.url, ...args];
  return JSON.parse(await outputOf(namespace.command(command), Deno.cwd()));
}

/** The results as text. */
export function imagesTable(report: ImagesReport | null): string {
  if (report === null) return `The images benchmark needs root, and ${PROGRAMS.join(", ")}`;
  return [
    table(
      ["2 MB of a 200 MB image", "ms", "added", "MB per member"],
      report.releases,
      ({ ms, bytes }, base) => [whole(ms), whole(ms - base.ms), (bytes / 1e6).toFixed(2)],
    ),
    table(
      ["start", "ms", "ratio", "sandbox kB"],
      report.starts,
      ({ ms, kb }, base) => [whole(ms), (ms / base.ms).toFixed(2), kb > 0 ? whole(kb) : ""],
    ),
    table(
      ["through the proxy", "requests/s at 64", "ratio", "p50 us at 1"],
      report.requests,
      ({ rate, p50Us }, base) => [whole(rate), (rate / base.rate).toFixed(2), whole(p50Us)],
    ),
  ].join("\n\n");
}

function table<Row>(
  heading: string[],
  rows: Record<string, Row>,
  cells: (row: Row, base: Row) => string[],
): string {
  const base = Object.values(rows)[0] as Row;
  return layOut([
    heading,
    ...Object.entries(rows).map(([name, row]) => [name, ...cells(row, base)]),
  ]);
}

/**
 * Times deploys that change one small layer of a large image. The baseline changes a file of the
 * same size in an application without an image.
 */
async function measureReleases(fixture: Fixture): Promise<ImagesReport["releases"]> {
  const { folder, muster, registry, rounds } = fixture;
  await using stack = new AsyncDisposableStack();
  const members: Member[] = [];
  for (const name of ["ada", "bob", "cy"]) {
    members.push(await start(stack, folder, name, members[0]?.address, [...muster, "--isolate"]));
  }
  const received = () => Promise.all(members.map((member) => receivedBytes([member])));
  const base = [busyboxLayer(), layer([{ path: "bulk", contents: randomBytes(IMAGE_BYTES) }])];
  const programs = { idle: { command: ["sleep", "9999"], protocol: "none", minHealthyMs: 1_000 } };
  return await inTurns([{ name: "plain" }, { name: "image" }], rounds, async ({ name }) => {
    const contents = randomBytes(CHANGE_BYTES);
    const layers = [...base, layer([{ path: "change", contents }])];
    const image = name === "image"
      ? registry.push("big", { layers, compression: "zstd" })
      : undefined;
    // Flush the registry's new files first, so that their writeback does not slow the deploy.
    await timed("sync", ["-f", folder]);
    const before = await received();
    const ms = await deploy(fixture, members[0] as Member, { name, image, programs }, contents);
    const grown = (await received()).map((bytes, at) => bytes - (before[at] as number));
    return { ms, bytes: Math.max(...grown) };
  });
}

/**
 * Measures one web server in three ways: without an image, with a `runtime` (an image replaces the
 * host's system directories), and as an `image` (a container with its own network). The image is
 * made from this machine's Node.js, so that all three run the same binary.
 */
async function measureRequests(
  fixture: Fixture,
  seconds: number,
): Promise<ImagesReport["requests"]> {
  const { folder, muster, registry, rounds } = fixture;
  await using stack = new AsyncDisposableStack();
  const nodejs = (await outputOf(["node", "-p", "process.execPath"], ".")).trim();
  const libraries = (await outputOf(["ldd", nodejs], ".")).match(/\/\S+/g) ?? [];
  const files = [nodejs, ...libraries]
    .map((path) => ({ path, contents: Deno.readFileSync(path), mode: 0o755 }));
  const image = registry.push("node", { layers: [layer(files)], compression: "zstd" });
  const isolating = [...muster, "--isolate", "--isolate-path", nodejs];
  const member = await start(stack, folder, "dee", undefined, isolating);
  const server = Deno.readTextFileSync(new URL("web_server.mjs", import.meta.url));
  const command = [nodejs, "--input-type=module", "-e", server.replace("127.0.0.1", "0.0.0.0")];
  const targets = [
    { name: "plain", port: freePort() },
    { name: "runtime", port: freePort(), runtime: image },
    { name: "image", port: freePort(), image, listen: 80 },
  ];
  for (const { port, listen, ...fields } of targets) {
    const web = { command, listen, minHealthyMs: 0, http: { port, bind: "127.0.0.1" } };
    await deploy(fixture, member, { ...fields, programs: { web } });
  }
  Deno.writeTextFileSync(`${folder}/wrk.lua`, WRK_SCRIPT);
  return await inTurns(targets, rounds, (target) => sample(target, folder, seconds));
}

/** Deploys an application that has one file, and returns the milliseconds. */
function deploy(
  { folder, muster: [program = "", ...args] }: Fixture,
  { address }: Member,
  services: object,
  file: Uint8Array = new Uint8Array(),
): Promise<number> {
  Deno.mkdirSync(`${folder}/app`, { recursive: true });
  Deno.writeTextFileSync(`${folder}/app/services.json`, JSON.stringify(services));
  Deno.writeFileSync(`${folder}/app/file`, file);
  return timed(program, [...args, "deploy", `${folder}/app`, "--clusterip", address]);
}

if (import.meta.main) {
  const [main = "", seconds, rounds] = Deno.args;
  await inFolder(async (folder) => {
    await using registry = await Registry.start();
    const fixture = { folder, muster: installedCommand(main), registry, rounds: Number(rounds) };
    const report: ImagesReport = {
      starts: await measureStarts(folder, fixture.rounds),
      requests: await measureRequests(fixture, Number(seconds)),
      releases: await measureReleases(fixture),
    };
    console.log(JSON.stringify(report));
  });
}
