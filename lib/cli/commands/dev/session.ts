import { runHook } from "../../../hosting/apps/agent/mod.ts";
import {
  type Application,
  DEFAULT_TCP_HOST,
  hookNotes,
  hookOf,
  HOOKS,
  isSupervised,
  outputsOf,
  privatePortsOf,
  usesEtcd,
  variablesFor,
} from "../../../hosting/apps/config/mod.ts";
import { type CommandSource, HOOK_MS } from "../../../hosting/apps/mod.ts";
import {
  type Clock,
  ClusterError,
  type FileSystem,
  formatAddress,
  messageOf,
} from "../../../base/core/mod.ts";
import { sitePrefix } from "../../../hosting/routes/mod.ts";
import type { FurtherPart, OwnParts } from "../../../node/mod.ts";
import type { ProgramView } from "../../../base/wire/mod.ts";
import type { ProgramPlan } from "../../../hosting/workers/mod.ts";
import type { CommandContext } from "../../context.ts";
import { bindPorts, createVolumes } from "../sandbox/mod.ts";
import type { NodeLog } from "../../startup/node_log.ts";
import {
  type DevProject,
  envFilesOf,
  planProject,
  type ProjectPlace,
  readDevApplication,
} from "./dev_project.ts";
import { Edits } from "./edits.ts";
import { DevSchedules, projectCommand } from "./one_offs.ts";

/** The files that `install` reads. */
const DEPENDENCIES = new Set([
  ...["package.json", "package-lock.json", "pnpm-lock.yaml", "yarn.lock", "deno.lock"],
  ...["requirements.txt", "pyproject.toml", "uv.lock", "poetry.lock", "go.mod", "go.sum"],
]);
/** Without a `build`, it must be `install` that compiles these. */
const COMPILED = /\.(go|[ch](pp)?|cc|rs|zig)$/;

type Hook = typeof HOOKS[number];

/** The flags of `muster dev`. */
export interface DevOptions extends ProjectPlace {
  readonly installs: boolean;
  readonly migrates: boolean;
}

/** Keeps a node's programs, queues and schedules in line with a directory. */
export class DevSession {
  readonly #context: CommandContext;
  readonly #clock: Clock;
  readonly #files: FileSystem;
  readonly #options: DevOptions;
  readonly #edits: Edits;
  readonly #over = new AbortController();
  /** These four are set before anything runs. */
  #parts!: OwnParts;
  #schedules!: DevSchedules;
  #log!: Pick<NodeLog, "tell">;
  #address!: string;
  /** The application as it was last read, and as it was last declared and started. */
  #read: Application | undefined;
  #running: Application | undefined;
  /** Changed files and hooks that no reload has dealt with, perhaps because of an error. */
  readonly #changed = new Set<string>();
  readonly #built = new Set<string>();
  readonly #due = new Set<Hook>();
  /** Counts each program's reloads. Its plan has the number, and so differs from the last. */
  readonly #versions = new Map<string, number>();
  /** Notes that are not repeated. */
  readonly #said = new Set<string>();
  #reloads = 0;
  /** Holds the private ports of the application as it was last read. */
  #ports: Disposable | undefined;
  /** Stops the running hook. */
  #hook: AbortController | undefined;
  #work: Promise<void> = Promise.resolve();
  #isQueued = false;

  constructor(context: CommandContext, files: FileSystem, options: DevOptions) {
    this.#context = context;
    this.#clock = context.ports().clock;
    this.#files = files;
    this.#options = options;
    this.#edits = new Edits({
      files,
      clock: this.#clock,
      directory: options.directory,
      readFile: context.readFile,
      settled: () => this.#settled(),
      warn: (message) => this.#log.tell(message, "doubtful"),
    });
    if (options.migrates) this.#due.add("migrate");
  }

  /** Connects it to its node, and ends it with the node. */
  readonly part: FurtherPart = (parts) => {
    this.#parts = parts;
    this.#schedules = new DevSchedules(parts, this.#clock, this.commands);
    const end = () => {
      this.#over.abort();
      this.#edits.close();
    };
    const stop = async () => {
      end();
      await this.#work;
      await this.#schedules.stop();
    };
    return { name: "dev", supplies: { runsCommands: true }, drain: end, stop };
  };

  /** Prepares `muster exec` and cron runs. That works also while a hook or program is failing. */
  readonly commands: CommandSource = {
    command: async (app, wanted) => {
      if (this.#read === undefined) {
        throw new ClusterError("NOT_READY", "muster dev has not read a valid services.json yet");
      }
      const project = await this.#plan(this.#read, wanted.program !== undefined);
      return await projectCommand(this.#parts, project, this.#options.directory, app, wanted);
    },
    log: (line) => {
      this.#parts.apps.log(line);
      const { source, text, level = "info" } = line;
      this.#log.tell(`${source} ${text}`, level === "info" ? undefined : "doubtful");
    },
  };

  /** Starts the application, once the node is ready. */
  begin(address: string, log: Pick<NodeLog, "tell">): void {
    this.#address = address;
    this.#log = log;
    const variables = `MUSTER_CLUSTERIP=${address} MUSTER_CONTEXT=none MUSTER_TOKEN=`;
    this.#sayOnce(`To use this node in another terminal: export ${variables}`);
    this.#enqueue(async () => {
      await this.#parts.workers.setProject(this.#options.directory);
      await this.#edits.watch([], [], []);
      await this.#reload();
    });
  }

  #settled(): void {
    void this.#stopOutdatedHook();
    if (this.#isQueued) return;
    this.#isQueued = true;
    this.#enqueue(async () => {
      this.#isQueued = false;
      if (await this.#collect(false)) await this.#reload();
    });
  }

  /** A hook that hangs can be corrected. Other changes wait for it, since it may be their cause. */
  async #stopOutdatedHook(): Promise<void> {
    const [hook, read] = [this.#hook, this.#read];
    if (hook === undefined) return;
    const now = await readDevApplication(this.#context, this.#options.directory).catch(() => read);
    if (differs([now?.install, now?.build], [read?.install, read?.build])) hook.abort();
  }

  #enqueue(task: () => Promise<void>): void {
    this.#work = this.#work.then(() => this.#over.signal.aborted ? undefined : task())
      .catch((error) => this.#fail(error));
  }

  #fail(error: unknown): void {
    if (this.#over.signal.aborted) return;
    this.#log.tell(messageOf(error), "bad");
    this.#log.tell("Waiting for a file to change", "gone");
  }

  /** Records what has changed, and returns whether that calls for a reload. */
  async #collect(isAfterHook: boolean): Promise<boolean> {
    const { sources, outputs } = await this.#edits.take(isAfterHook);
    for (const path of outputs) this.#built.add(path);
    // The reload that ran the hook goes on, and picks its outputs up.
    const paths = isAfterHook ? sources : [...sources, ...outputs];
    if (paths.length === 0) return false;
    // What these change shows in the plans.
    const configuration = ["services.json", ".env", ...this.#read ? envFilesOf(this.#read) : []];
    for (const path of sources.filter((path) => !configuration.includes(path))) {
      this.#changed.add(path);
      this.#due.add("build");
      const compiles = this.#read?.build === undefined && COMPILED.test(path);
      if (compiles || DEPENDENCIES.has(path.replace(/.*\//s, ""))) this.#due.add("install");
    }
    const more = paths.length === 1 ? "" : ` and ${paths.length - 1} more`;
    this.#log.tell(`${paths[0]}${more} changed`, "name");
    return true;
  }

  /** After an error, the programs run on as they are. It does not wait for new ones to start. */
  async #reload(): Promise<void> {
    const { guard } = this.#edits;
    const reload = ++this.#reloads;
    const started = () => void (reload === this.#reloads && guard.started(this.#clock.now()));
    guard.reloading(this.#clock.now());
    try {
      const application = await this.#build();
      const project = await this.#plan(application, true);
      await this.#declare(application);
      void this.#start(project).catch((error) => this.#fail(error)).finally(started);
    } catch (error) {
      started();
      throw error;
    }
  }

  /** Runs the hooks that are due, and again if the sources have changed meanwhile. */
  async #build(): Promise<Application> {
    while (true) {
      const application = await this.#readApplication();
      const hooks = HOOKS.filter((hook) =>
        this.#due.has(hook) && application[hook] !== undefined &&
        (hook !== "install" || this.#options.installs)
      );
      if (hooks.length === 0) return application;
      const failure = await this.#runHooks(hooks, application);
      this.#over.signal.throwIfAborted();
      if (await this.#collect(true)) continue;
      if (failure !== undefined) throw new Error(failure);
      return application;
    }
  }

  async #readApplication(): Promise<Application> {
    const before = this.#read;
    const application = await readDevApplication(this.#context, this.#options.directory);
    this.#read = application;
    if (application.runtime !== undefined) {
      this.#sayOnce(
        'Note: "runtime" is ignored here: hooks and programs use this machine\'s tools',
      );
    }
    if (differs(application.install, before?.install)) this.#due.add("install");
    if (differs([application.install, application.build], [before?.install, before?.build])) {
      this.#due.add("build");
      for (const [name, version] of this.#versions) this.#versions.set(name, version + 1);
    }
    const watched = Object.values(application.programs)
      .flatMap(({ watch }) => (watch ?? []) as string[]);
    const volumes = Object.values(application.volumes ?? {}).map(({ path }) => path);
    await this.#edits.watch(envFilesOf(application), watched, volumes, outputsOf(application));
    await createVolumes(application, this.#options.directory);
    await this.#bindPorts(application);
    for (const note of hookNotes(application)) this.#sayOnce(`Note: ${note}`);
    if (application.migrate !== undefined && !this.#options.migrates) {
      this.#sayOnce('Skipped "migrate": muster dev --migrate runs it');
    }
    return application;
  }

  async #bindPorts(application: Application): Promise<void> {
    const before = this.#ports;
    const ports = privatePortsOf(application);
    this.#ports = await bindPorts(this.#parts, ports);
    before?.[Symbol.dispose]();
    for (const { program, port } of ports) {
      this.#sayOnce(`${program} is at ${DEFAULT_TCP_HOST}:${port}`);
    }
    if (usesEtcd(application)) this.#sayOnce('Note: only a deployed program gets "etcd"');
    for (const used of application.uses ?? []) {
      this.#sayOnce(`Note: ${used} does not run here: start it yourself, or muster tunnel ${used}`);
    }
  }

  async #plan(application: Application, needsEnvFiles: boolean): Promise<DevProject> {
    const { environment } = this.#context;
    const host = {
      environment,
      files: this.#files,
      processes: await this.#parts.workers.processes(),
    };
    const place = { ...this.#options, address: this.#address };
    return await planProject(host, place, application, needsEnvFiles);
  }

  /** Returns why one failed, if it did. */
  async #runHooks(hooks: readonly Hook[], application: Application): Promise<string | undefined> {
    const processes = await this.#parts.workers.processes();
    const limitMs = application.hookTimeoutMs ?? HOOK_MS;
    for (const hook of hooks) {
      // The hook before it may have created the `envFile`.
      const { env: given, secrets } = await this.#plan(application, false);
      const env = variablesFor(hook, application, given);
      const stop = new AbortController();
      // Only the end of the session interrupts a migration.
      if (hook !== "migrate") this.#hook = stop;
      const signal = AbortSignal.any([stop.signal, this.#over.signal]);
      const command = hookOf(application, hook)!;
      const setting = { cwd: this.#options.directory, env, secrets, isolation: undefined };
      const print = (text: string) =>
        this.commands.log({ app: application.name, release: 0, source: hook, text });
      this.#log.tell(`Running ${hook}`, "gone");
      try {
        const run = { name: hook, command, setting, limitMs, print };
        await runHook(this.#clock, processes, run, signal);
        this.#due.delete(hook);
      } catch (error) {
        return `${hook} failed: ${messageOf(error)}`;
      } finally {
        this.#hook = undefined;
      }
    }
    return undefined;
  }

  async #declare(application: Application): Promise<void> {
    const before = this.#running;
    await this.#schedules.declare(application, this.#over.signal);
    if (before !== undefined && before.name !== application.name) {
      await this.#parts.workers.become(before.name, [], { trial: false });
    }
    this.#running = application;
  }

  async #start({ application, programs, localOnly }: DevProject): Promise<void> {
    const { name } = application;
    const [changed, built] = [[...this.#changed], [...this.#built]];
    this.#changed.clear();
    this.#built.clear();
    const plans = programs.filter(isSupervised).map(({ plan, uses, watches }) => {
      const isOutdated = changed.some(uses) || built.some(watches);
      const release = (this.#versions.get(plan.name) ?? 1) + Number(isOutdated);
      this.#versions.set(plan.name, release);
      return { ...plan, app: { name, release } };
    });
    if (localOnly.length > 0) {
      this.#sayOnce(`Note: ${dotenvNote(application, localOnly.join(", "))}`);
    }
    for (const { plan } of programs.filter((program) => !isSupervised(program))) {
      const program = `${name}/${plan.name}`;
      this.#sayOnce(`${program} runs only by hand here: muster schedule run ${program}`);
    }
    const views = await this.#parts.workers.becomeAtOnce(name, plans);
    for (const plan of plans) {
      const view = views.find(({ program }) => program === `${name}/${plan.name}`);
      if (view?.http !== undefined) this.#sayOnce(urlText(view, plan));
    }
  }

  #sayOnce(text: string): void {
    if (!this.#said.has(text)) this.#log.tell(text, "heading");
    this.#said.add(text);
  }
}

function dotenvNote({ secrets }: Application, names: string): string {
  return secrets === undefined
    ? `muster deploy does not send .env; list ${names} in "secrets" or "env", or set "secrets": "*"`
    : `as in a deploy, no program gets ${names} from .env, since "secrets" does not include that`;
}

function urlText({ program, http: bound }: ProgramView, { http }: ProgramPlan): string {
  const url = `${http?.tls === undefined ? "http" : "https"}://${formatAddress(bound!)}${
    sitePrefix(http ?? {})
  }/`;
  return `${program} serves ${url}${http?.hosts ? ` for ${http.hosts.join(", ")}` : ""}`;
}

function differs(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) !== JSON.stringify(other);
}
