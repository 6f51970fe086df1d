/**
 * Benchmarks how long a process in a container image takes from its spawn to its first line of
 * output. It compares `podman run` with Muster's two modes: `image`, which has its own network, and
 * `runtime`, which uses the host's. `image` is also measured with real users, as process 1.
 *
 * @module
 */
import { type ImageRoot, type ProgramStart, sum } from "../../lib/base/core/mod.ts";
import { SystemProcesses } from "../../lib/base/io/processes/mod.ts";
import { processTable } from "../../lib/base/io/processes/process_table.ts";
import { sandboxProcesses } from "../../lib/base/io/processes/sandbox_processes.ts";
import { outputOf } from "../../tests/support/output_of.ts";
import { unpackerIn } from "../../tests/support/unpacker.ts";
import { freePort } from "../../tests/support/free_ports.ts";
import { busyboxLayer, ociArchive } from "../../tests/support/images.ts";
import { UserPool } from "../../tests/support/user_pool.ts";
import { inTurns } from "./peers.ts";

/** It waits for the end of its input, so that its sandbox can be measured. */
const ECHO = ["/bin/sh", "-c", "echo ready; read _"];
/** Podman's default ulimits exceed the hard limits of some machines. */
const LOW_ULIMITS = ["--ulimit=nofile=1024:1024", "--ulimit=nproc=1024:1024"];
/** A start takes only a fraction of a second, so each round can afford several samples. */
const SAMPLES_PER_ROUND = 4;

/** One start. */
export interface StartFigures {
  readonly ms: number;
  /** The proportional set size of the processes around the program. It is 0 for Podman. */
  readonly kb: number;
}

/** The medians of each way to start. Podman's files stay in `folder`. */
export async function measureStarts(
  folder: string,
  rounds: number,
): Promise<Record<string, StartFigures>> {
  const base = busyboxLayer();
  const unpack = await unpackerIn(folder);
  await unpack("base", base);
  const processes = new SystemProcesses();
  await using pool = await UserPool.create();
  await processes.isolate(folder, { visible: [], hidden: [], userPool: pool.path });
  await processes.enableImages("runtime");
  await processes.enableImages("image");
  await processes.enableImages("users");

  const podman = [
    "podman",
    "--root",
    `${folder}/podman`,
    "--runroot",
    `${folder}/run`,
    "--tmpdir",
    `${folder}/tmp`,
    "--storage-driver=overlay",
    "--events-backend=none",
    "--storage-opt=overlay.skip_mount_home=true",
  ];
  Deno.writeFileSync(`${folder}/image.tar`, ociArchive({ layers: [base] }));
  const id = (await outputOf([...podman, "pull", "-q", "oci-archive:image.tar"], folder)).trim();
  function inPodman(...flags: string[]): ProgramStart {
    const run = ["run", "--rm", "--pull=never", "--cgroups=disabled", ...LOW_ULIMITS];
    return { command: [...podman, ...run, ...flags, id, ...ECHO] };
  }

  const release = Deno.makeTempDirSync({ dir: folder });
  function inMuster(overrides: Partial<ImageRoot>, hasImageUsers = false): ProgramStart {
    const layers = { directory: `${folder}/layers`, names: ["base"] };
    const image = { layers, user: { uid: 1_000, gid: 1_000 }, env: {}, ...overrides };
    return {
      command: ECHO,
      isolation: { release, home: release, volumes: [], image, hasImageUsers },
    };
  }

  const network = { reachable: () => [], listen: 80, published: freePort() };
  const published = `--publish=127.0.0.1:${freePort()}:80`;
  const contenders = [
    { name: "podman run, with a port", start: inPodman("--network=slirp4netns", published) },
    { name: "image, with a port", start: inMuster({ cwd: "/", network }) },
    { name: "image with real users", start: inMuster({ cwd: "/", network }, true) },
    { name: "podman run --network host", start: inPodman("--network=host") },
    { name: "runtime", start: inMuster({}) },
  ];
  return await inTurns(
    contenders,
    SAMPLES_PER_ROUND * rounds,
    ({ start }) => measureStart(processes, start),
  );
}

async function measureStart(
  processes: SystemProcesses,
  start: ProgramStart,
): Promise<StartFigures> {
  const startedAt = performance.now();
  const errors: string[] = [];
  const firstLine = Promise.withResolvers<number>();
  const end = Promise.withResolvers<unknown>();
  const process = processes.spawn(start, {
    line: () => firstLine.resolve(performance.now() - startedAt),
    errorLine: (text) => void errors.push(text),
    tooLong() {},
    writable() {},
    ended: end.resolve,
  });
  void end.promise.then(() => firstLine.reject(new Error(errors.join("\n"))));
  const ms = await firstLine.promise;
  const kb = start.isolation ? await sandboxKb(process.pid) : 0;
  process.end();
  await end.promise;
  return { ms, kb };
}

/** pasta, the keeper and the guard are left out: every sandbox with a network has the same. */
async function sandboxKb(leader: number): Promise<number> {
  const { wrappers } = sandboxProcesses(await processTable(), leader);
  const rollups = wrappers.map(({ pid }) => Deno.readTextFileSync(`/proc/${pid}/smaps_rollup`));
  return sum(rollups.map((text) => Number(/^Pss: +(\d+)/m.exec(text)?.[1])));
}
