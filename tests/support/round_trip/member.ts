/**
 * A test fixture that backs up and restores volumes as a member does, with real processes and
 * restic, but without a cluster.
 */
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import type { Accepting } from "../../../lib/hosting/apps/agent/mod.ts";
import { backupCommandOf } from "../../../lib/hosting/apps/config/mod.ts";
import { VolumeDisk } from "../../../lib/hosting/apps/volumes/volume_disk.ts";
import type { Job, JobResult, Saved } from "../../../lib/hosting/backups/jobs.ts";
import { MomentJob } from "../../../lib/hosting/backups/member/moment_job.ts";
import { ReplayJob } from "../../../lib/hosting/backups/member/replay_job.ts";
import { VolumeJobs } from "../../../lib/hosting/backups/member/volume_jobs.ts";
import {
  openResticHost,
  Restic,
  type ResticHost,
  taggedNumber,
} from "../../../lib/hosting/backups/repository/mod.ts";
import { SystemClock, SystemIds } from "../../../lib/base/io/clock_and_entropy.ts";
import { SYSTEM_FILES } from "../../../lib/base/io/disk/file_system.ts";
import { SystemProcesses } from "../../../lib/base/io/processes/mod.ts";
import { createCheapRepository } from "../cheap_repository.ts";
import { outputOf } from "../output_of.ts";

const VOLUME_KEY = { app: "shop", name: "files" };
/** The contents of the marker file that identifies the volume on disk. */
const MARKER = { id: "0198c1de-0000-7000-8000-000000000001", epoch: 1 };
const TAGS = ["muster-1", "cluster=c", "run=1", "part=volume:shop/files"];

/** The real path of every executable of this name on the `PATH`. */
export function installed(program: string): string[] {
  const paths = String(Deno.env.get("PATH")).split(":").map((each) => `${each}/${program}`);
  return [...new Set(paths.filter(existsSync).map((path) => Deno.realPathSync(path)))];
}

/** How a member runs restic. */
export interface Setup {
  /** The path of the executable. */
  readonly restic: string;
  /** Whether commands run in a sandbox, as with `--isolate`. */
  readonly isIsolated: boolean;
  /** The path of a pool of user ids. With one, the volume's files have their own owners. */
  readonly userPool?: string;
  /** Another member's repository. Default: a new one. */
  readonly repository?: string;
}

/** A member with one volume, and hooks with which a test changes files during a backup. */
export interface Member extends AsyncDisposable {
  /** The volume's directory. */
  readonly live: string;
  /** The directory into which `fetch` restores. */
  readonly restored: string;
  /** The directory of its repository. */
  readonly repository: string;
  /** Its processes and files. */
  readonly host: ResticHost;
  /** restic on that repository, as the member runs it. */
  readonly restic: Restic;
  /** The free bytes that its disk reports. */
  room: number;
  /** How long each pause of the last backup has lasted. */
  pausesMs: number[];
  /** Runs before restic reads a volume. */
  beforeRead?: () => unknown;
  /** Runs after that, before the files that changed meanwhile are staged. */
  afterRead?: () => unknown;
  /** Runs before each pass over the volume, except those in a pause. */
  beforePass?: () => unknown;
  /** Runs just before each pause. */
  beforePause?: () => unknown;
  /** Starts a program of the application, which prints once it is ready, and ends with its input. */
  startProgram(command: string[]): Promise<AsyncDisposable>;
  /** Creates another volume, and returns its directory. */
  addVolume(name: string): Promise<string>;
  /** Backs up the files of all volumes. */
  saveAll(): Promise<JobResult<"save-moment">>;
  /** Runs a script, in the member's pool if it has one. Default directory: the live volume. */
  shell(script: string, directory?: string): Promise<string>;
  /** Backs up the volume's files, or else the output of the command `backup`. */
  save(backup?: string | string[]): Promise<Saved>;
  /** Stores a backup again, in the format of the previous release. */
  saveMerged(saved: Saved): Promise<Saved>;
  /** Restores a snapshot. `bytes` overrides the size that the snapshot's tag records. */
  fetch(saved: Saved, bytes?: number): Promise<void>;
  /** Runs a script as the `replay` command on a snapshot, for the time 7 and the position END. */
  replay(base: Saved, script: string): Promise<JobResult<"replay">>;
}

/** Creates a member with an empty volume and repository. */
export async function createMember(setup: Setup): Promise<Member> {
  const { restic, isIsolated, userPool } = setup;
  const kind = userPool === undefined ? {} : { hasImageUsers: true } as const;
  const marker = { ...MARKER, ...kind };
  const folder = Deno.makeTempDirSync();
  // The name has glob characters, which must not be read as a pattern.
  const data = `${folder}/data [1]`;
  const release = `${data}/release`;
  Deno.mkdirSync(release, { recursive: true });
  const { repository = `${folder}/repository` } = setup;
  const access = { repository, password: "secret", env: {} };
  if (setup.repository === undefined) createCheapRepository(access.repository, access.password);

  const processes = new SystemProcesses();
  if (isIsolated) await processes.isolate(data, { visible: [], hidden: [], userPool });
  const startCommand = processes.startCommand.bind(processes);
  const intercept: typeof startCommand = async (start, events) => {
    const env = { PATH: `${dirname(restic)}:/usr/bin:/bin` };
    // The member probes for restic with `command -v`. This `PATH` finds the version under test.
    if (start.isProbe) return await startCommand({ ...start, env }, events);
    if (start.command.includes("copies/work/exclude")) await member.beforeRead?.();
    if (start.command.includes("stage")) await member.afterRead?.();
    return await startCommand(start, events);
  };
  const writers = processes.writersOf(VOLUME_KEY.app);
  const mappedInodes = writers.mappedInodes.bind(writers);
  writers.mappedInodes = () => Promise.try(() => member.beforePass?.()).then(mappedInodes);
  const pause = writers.pause.bind(writers);
  writers.pause = async (limitMs) => {
    await member.beforePause?.();
    const startedAt = performance.now();
    const paused = await pause(limitMs);
    let resumed: Promise<boolean> | undefined;
    const note = () => member.pausesMs.push(Math.round(performance.now() - startedAt));
    return { resume: () => resumed ??= paused.resume().finally(note) };
  };
  Object.assign(processes, { startCommand: intercept });

  const clock = new SystemClock();
  const files = { ...SYSTEM_FILES, room: () => member.room };
  const host = await openResticHost({ clock, processes, files, directory: `${data}/backups` });
  const disk = new VolumeDisk({ clock, ids: new SystemIds() } as never, files, data);
  await disk.create(VOLUME_KEY, marker);
  const names = [VOLUME_KEY.name];
  const volumes = [disk.directoryOf(VOLUME_KEY)];
  const isolation = isIsolated ? { release, home: release, volumes, ...kind } : undefined;
  // A fake of the member's deploy agent, through which backups reach volumes and run commands.
  const accepting = {
    held: { disk, changes: { run: (change: () => unknown) => change() } },
    isolates: isIsolated,
    logs: { add() {} },
    command: () => ({
      release: 1,
      cwd: release,
      env: {},
      secrets: { PASSWORD: "the application's" },
      isolation,
      [Symbol.dispose]() {},
    }),
  } as unknown as Accepting;
  const { signal } = new AbortController();
  const jobs = () => new VolumeJobs(host, access, accepting, signal, () => {});

  const enterPool = userPool === undefined ? [] : ["nsenter", `--user=${userPool}`];

  const member: Member = {
    live: disk.directoryOf(VOLUME_KEY),
    restored: disk.directoryOf({ ...VOLUME_KEY, name: "files.restored" }),
    repository,
    host,
    restic: new Restic(host, access, signal),
    room: Infinity,
    pausesMs: [],
    shell: (script, directory = member.live) =>
      outputOf([...enterPool, "sh", "-ec", script], directory),
    async startProgram(command) {
      const ready = Promise.withResolvers<void>();
      const start = { command, cwd: member.live, env: { MUSTER_APP: VOLUME_KEY.app }, isolation };
      const program = await startCommand(start, {
        async bytes(stream, bytes) {
          if (stream === "out") ready.resolve();
          else await Deno.stderr.write(bytes);
        },
      });
      await Promise.race([ready.promise, program.ended]);
      return {
        async [Symbol.asyncDispose]() {
          program.end();
          if ((await program.ended).code !== 0) throw new Error("The program has failed");
        },
      };
    },
    async addVolume(name) {
      await disk.create({ ...VOLUME_KEY, name }, marker);
      names.push(name);
      volumes.push(disk.directoryOf({ ...VOLUME_KEY, name }));
      return volumes.at(-1)!;
    },
    saveAll() {
      member.pausesMs = [];
      const setting = { host, member: accepting, signal };
      return new MomentJob(setting, VOLUME_KEY.app, member.restic, () => {})
        .save(names.map((name) => ({ name, volume: marker as never, tags: TAGS })));
    },
    async save(backup) {
      if (backup === undefined) {
        const outcome = (await member.saveAll())[0]!;
        if ("error" in outcome) throw new Error(outcome.error);
        return outcome;
      }
      const options = { path: "files", backup };
      const job = { ...VOLUME_KEY, volume: marker, options, tags: TAGS };
      return await jobs().save(job as unknown as Job<"save-volume">, backupCommandOf(options)!);
    },
    saveMerged: (saved) =>
      jobs().saveMerged({ name: VOLUME_KEY.name, volume: marker as never, tags: TAGS }, saved),
    async fetch({ snapshot }, bytes) {
      const all = await member.restic.snapshots();
      bytes ??= taggedNumber(all.find(({ id }) => id.startsWith(snapshot))!, "bytes");
      await jobs().fetch({
        op: "fetch-volume",
        ...VOLUME_KEY,
        snapshot,
        bytes,
        copy: MARKER.id,
        ...kind,
      });
    },
    replay({ snapshot }, script) {
      const source = { ...VOLUME_KEY, snapshot, bytes: 0, archives: [], at: 7, last: "END" };
      const job = { op: "replay", ...source, command: ["sh", "-ec", script] } as const;
      return new ReplayJob(host, access, accepting, signal).run(job, () => {}, () => {});
    },
    async [Symbol.asyncDispose]() {
      await disk.stop();
      await files.remove(folder);
    },
  };
  return member;
}
