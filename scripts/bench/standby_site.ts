/**
 * The cluster, the application and the client that `standby.ts` measures.
 *
 * @module
 */
import { randomBytes } from "node:crypto";
import { dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { assert } from "@std/assert";
import {
  APPS_SERVICE,
  type VolumeList,
  type VolumeView,
} from "../../lib/hosting/apps/protocol/mod.ts";
import { type ClusterClient, connect } from "../../lib/mod.ts";
import { installedMain } from "../package/installed.ts";
import { HostNodes, typeOn, WAIT_MS } from "../../tests/prove/support/host_nodes.ts";
import { IsolatedHost } from "../../tests/prove/support/isolated_host.ts";
import { MEMBER_HOSTS, type NetworkLab } from "../../tests/prove/support/network_lab.ts";

const PORT = 7000;
const FILES_PER_DIRECTORY = 200;
const WRITE_INTERVAL_MS = 10;
/** The pause between two looks at the standby. */
export const POLL_MS = 250;
/** The unit of CPU time in `/proc`. */
const TICK_MS = 10;

/** What the volume has at first. The database's rows have 1 kB. */
export type Contents = Readonly<Record<"files" | "fileBytes" | "rows", number>>;

/** A round that has just reached a ready standby. */
export interface SeenRound {
  readonly holder: IsolatedHost;
  /** The host that is neither the holder nor the standby. */
  readonly third: IsolatedHost;
  readonly pausedMs: number;
  /** The standby's greatest age during the wait. */
  readonly oldestMs: number;
}

/** Three secured, isolating nodes on hosts of their own, with one application. */
export class StandbySite implements AsyncDisposable {
  readonly nodes = new HostNodes();
  readonly directory = Deno.makeTempDirSync({ prefix: "muster-bench-" });
  /** The volume's files, until they first move. */
  readonly volume = `${this.directory}/ada/muster/volumes/bench/files/data`;
  readonly laptop: IsolatedHost;
  readonly hosts: readonly [IsolatedHost, IsolatedHost, IsolatedHost];
  readonly #contents: Contents;
  #client: ClusterClient | undefined;

  constructor(lab: NetworkLab, contents: Contents) {
    const host = (name: string, at: 0 | 1 | 2) =>
      new IsolatedHost(lab, this.directory, name, MEMBER_HOSTS[at]);
    this.hosts = [host("ada", 0), host("grace", 1), host("alan", 2)];
    this.laptop = host("laptop", 0);
    this.#contents = contents;
  }

  /** Starts the cluster and the application, without a standby, and fills the volume. */
  async start(): Promise<void> {
    for (const host of [this.laptop, ...this.hosts]) host.install(await installedMain());
    const isolating = (command: string) =>
      IsolatedHost.unprivileged(
        `${command} --isolate --isolate-path '${dirname(Deno.execPath())}'`,
      );
    await this.nodes.found(this.laptop, this.hosts, isolating);
    const token = Deno.readTextFileSync(`${this.laptop.disk}/home/admin.token`).trim();
    this.#client = await connect({ clusterip: [...MEMBER_HOSTS], token });
    await this.deploy({}, "--volume-on ada");
    for (let file = 0; file < this.#contents.files; file++) {
      const directory = `${this.volume}/${Math.floor(file / FILES_PER_DIRECTORY)}`;
      Deno.mkdirSync(directory, { recursive: true });
      await Deno.writeFile(`${directory}/${file}`, randomBytes(this.#contents.fileBytes));
    }
  }

  /** Deploys the application with further fields. */
  async deploy(fields: object, flags = ""): Promise<void> {
    const command = [Deno.execPath(), "run", "-A", "server.mjs", `${this.#contents.rows}`];
    const programs = { web: { command, http: { port: PORT, forward: true } } };
    const file = { name: "bench", programs, volumes: { files: { path: "storage" } }, ...fields };
    this.laptop.write("app", {
      "server.mjs": Deno.readTextFileSync(new URL("standby_server.mjs", import.meta.url)),
      "services.json": JSON.stringify(file),
    });
    await typeOn(this.laptop, `muster deploy app ${flags}`);
  }

  /** The master's view of the volume. */
  async volumeView(): Promise<VolumeView | undefined> {
    return (await this.#client?.call<VolumeList>(APPS_SERVICE, { op: "volumes" }))?.volumes[0];
  }

  /** Waits until the standby is ready, with files from after `since` on `performance.now()`. */
  async awaitRound(
    since: number = performance.now(),
    waitMs: number = WAIT_MS,
  ): Promise<SeenRound> {
    let oldestMs = 0;
    for (const giveUpAt = performance.now() + waitMs;; await delay(POLL_MS)) {
      const elapsedMs = performance.now() - since;
      const { standby, copies = [] } = await this.volumeView() ?? {};
      assert(performance.now() < giveUpAt, `No round has arrived: ${JSON.stringify(standby)}`);
      if (standby?.state !== "ready" || standby.ageMs === null) continue;
      oldestMs = Math.max(oldestMs, standby.ageMs);
      const current = copies.find(({ state }) => state === "current");
      const holder = this.hosts.find(({ name }) => name === current?.member.name);
      const third = this.hosts.find((each) =>
        each !== holder && each.name !== standby.member?.name
      );
      if (holder && third && standby.ageMs < elapsedMs) {
        return { holder, third, pausedMs: standby.pausedMs ?? NaN, oldestMs };
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client?.[Symbol.asyncDispose]();
    await this.nodes[Symbol.asyncDispose]();
    await Deno.remove(this.directory, { recursive: true });
  }
}

/** Writes through one host until it is disposed of. A write's stamp is the time of its start. */
export class Writer implements AsyncDisposable {
  /** The stamp of the last acknowledged write. */
  acknowledged = 0;
  slowestMs = 0;
  failures = 0;
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;

  constructor(host: IsolatedHost) {
    this.#running = this.#run(host);
  }

  /** Abandons the write in flight. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #run(host: IsolatedHost): Promise<void> {
    const { signal } = this.#stopping;
    while (true) {
      const sentAt = performance.now();
      const stamp = await requestStamp(host, { method: "POST", body: `${sentAt}`, signal });
      if (signal.aborted) return;
      const tookMs = performance.now() - sentAt;
      this.slowestMs = Math.max(this.slowestMs, tookMs);
      if (stamp === undefined) this.failures++;
      else this.acknowledged = stamp;
      await delay(Math.max(0, WRITE_INTERVAL_MS - tookMs));
    }
  }
}

/** Returns the stamp of the database's latest write, or `undefined` if the request fails. */
export async function requestStamp(
  { address }: IsolatedHost,
  init: RequestInit,
  path = "/",
): Promise<number | undefined> {
  try {
    const response = await fetch(`http://${address}:${PORT}${path}`, init);
    const text = await response.text();
    return response.ok ? Number(text) : undefined;
  } catch {
    return undefined;
  }
}

/** The percentage of one core that all hosts together use during this time. */
export async function measureClusterCpu(ms: number): Promise<number> {
  const before = clusterCpuMs();
  await delay(ms);
  return 100 * (clusterCpuMs() - before) / ms;
}

/** The CPU time of all other processes in the lab, including their children that have exited. */
function clusterCpuMs(): number {
  let ticks = 0;
  for (const { name } of Deno.readDirSync("/proc")) {
    if (!/^\d+$/.test(name) || Number(name) === Deno.pid) continue;
    try {
      const stat = Deno.readTextFileSync(`/proc/${name}/stat`);
      // These fields are utime, stime, cutime and cstime. The name before them may contain spaces.
      const times = stat.slice(stat.lastIndexOf(")") + 2).split(" ").slice(11, 15);
      for (const time of times) ticks += Number(time);
    } catch {
      // The process has just exited.
    }
  }
  return ticks * TICK_MS;
}
