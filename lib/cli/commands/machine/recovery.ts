import {
  type RepositoryAccess,
  repositoryKind,
  type RestorePlan,
  type RunChoice,
  shownAddress,
} from "../../../hosting/backups/protocol/mod.ts";
import { messageOf } from "../../../base/core/mod.ts";
import { readContexts } from "../../access/contexts.ts";
import { tagsOf } from "../../arguments/flag_values.ts";
import {
  existingRepository,
  memberMapping,
  RECOVERY_FLAGS,
  runChoice,
} from "../../arguments/repository_flags.ts";
import { UsageError } from "../../exit_code.ts";
import { archiveNotes } from "../../output/archive_notes.ts";
import { workerLinesOf } from "../../output/error_report.ts";
import { failure, refuse } from "./checks.ts";
import type { Host } from "./host.ts";
import { RESTORE_SECONDS } from "./limits.ts";
import type { Machine } from "./plan.ts";
import {
  continuationProblems,
  type Inheritance,
  mountDropIn,
  planInheritance,
} from "./recovery_plan.ts";
import { inParallel, type Session } from "./session.ts";
import { installPackages, missingPackages, type Software, uploadBuild } from "./software.ts";

/** What `ProtectHome` and `PrivateTmp` hide from the node. */
const HIDDEN = /^\/(home|root|run\/user|tmp|var\/tmp)(?=\/|$)/;

/** What `--from` adds to `machine init`. Only the hosts open the repository. */
export class Recovery {
  readonly #session: Session;
  readonly #access: RepositoryAccess;
  readonly #choice: RunChoice;
  readonly #mapping: ReadonlyMap<string, string>;
  /** Set by `plan`, unless an earlier attempt has restored the data directory. */
  #pending: { readonly first: Software; readonly plan: RestorePlan } | undefined;
  /** The planned run's applications that have an archive. */
  #archived: readonly string[] = [];

  private constructor(session: Session, access: RepositoryAccess) {
    const { args, context } = session;
    this.#session = session;
    this.#access = access;
    this.#mapping = memberMapping(args);
    this.#choice = runChoice(args, context);
  }

  /** Reads the flags and credentials. Returns `undefined` without `--from`. */
  static async of(session: Session): Promise<Recovery | undefined> {
    const { args, context } = session;
    const from = args.text("from");
    if (from === undefined) {
      const stray = RECOVERY_FLAGS.find(({ name }) => args.text(name) !== undefined);
      if (stray === undefined) return undefined;
      throw new UsageError(`--${stray.name} needs --from REPOSITORY`);
    }
    const [hidden] = HIDDEN.exec(from) ?? [];
    if (hidden !== undefined) {
      throw new UsageError(`A node's unit cannot see ${hidden}: mount the repository under /mnt`);
    }
    return new Recovery(session, await existingRepository(from, args, context));
  }

  /** Makes the checks that need no repository. */
  check(machines: readonly Machine[]): void {
    const names = machines.map(({ name }) => name);
    refuse([
      ...continuationProblems(machines.map(({ host }) => host), this.#flags),
      ...[...this.#mapping.values()].filter((name) => !names.includes(name))
        .map((name) => `--map names ${name}, but the new members are ${names.join(", ")}`),
    ]);
  }

  /** Chooses the run and prints it. A repeated command keeps the run that it has restored. */
  async plan(machines: readonly Machine[], software: readonly Software[]): Promise<Inheritance> {
    const session = this.#session;
    const host = machines.find(({ host }) => host.restored)?.host;
    const plan = host?.restored ? readPlan(host, host.restored.plan) : await this.#dryRun(software);
    this.#print(host ? "An earlier command has restored" : "Found", plan);
    const names = machines.map(({ name }) => name);
    const inheritance = planInheritance(plan, names, this.#mapping, tagsOf(session.args, "tag"));
    for (const { app, name, member, backedUpAt } of plan.volumes) {
      session.say(`  ${app}/${name} on ${member}, as of ${new Date(backedUpAt).toISOString()}`);
    }
    for (const warning of inheritance.warnings) session.warn(warning);
    this.#archived = plan.archived ?? [];
    return inheritance;
  }

  /** Restores the planned run on the first host, which is configured by now. */
  async restore(): Promise<void> {
    if (this.#pending === undefined) return;
    const { first, plan: { run, warnings } } = this.#pending;
    this.#session.say("restoring the state", first.host);
    const plan = await this.#run("restore", first, { id: run.id }, run.cluster);
    if (plan.run.number !== run.number) {
      return this.#print(`Run ${run.number} has just been deleted. Restored`, plan);
    }
    for (const each of plan.warnings) if (!warnings.includes(each)) this.#session.warn(each);
  }

  /** Says where later commands go, and what comes next. */
  async conclude(login: string): Promise<void> {
    const session = this.#session;
    const { current, contexts } = await readContexts(session.context);
    session.say(
      current === login
        ? `Logged in to ${login}: commands now use the restored cluster by default`
        : `Commands still use ${current} by default, not the restored cluster. For that, pass ` +
          `--context ${login}, or switch with muster context ${login}`,
    );
    session.say(
      "A restored cluster fetches its secrets, releases and volumes, and runs nothing until it is " +
        "resumed. Its programs then have the original cluster's secrets",
    );
    const flag = Object.keys(contexts).length > 1 ? ` --context ${login}` : "";
    for (const note of archiveNotes({ archived: this.#archived }, flag)) session.say(note);
    session.say(`To rehearse with one application, run: muster resume APP${flag}`);
    session.say(`Once the original cluster is gone, start everything: muster resume${flag}`);
  }

  /** The flags that identify this restore. `--at 2h` stays as typed, so that it can be repeated. */
  get #flags(): string {
    const given = ["at", "backup", "cluster", "map"].flatMap((name) => {
      const text = this.#session.args.text(name);
      return text === undefined ? [] : `--${name} ${text}`;
    });
    return ["--from", shownAddress(this.#access.repository), ...given].join(" ").replace(
      /\s/g,
      " ",
    );
  }

  async #dryRun(software: readonly Software[]): Promise<RestorePlan> {
    const session = this.#session;
    const { repository } = this.#access;
    const kind = repositoryKind(repository);
    const hosts = software.map(({ host }) => host);
    const tools = kind === "sftp" ? ["restic", "openssh-client"] : ["restic"];
    const missing = await missingPackages(session, hosts, tools);
    const lacking = [...missing].filter(([, names]) => names.length > 0);
    await inParallel(lacking, ([host, names]) => installPackages(session, host, names));
    if (kind === "mount") {
      await inParallel(
        hosts,
        (host) => session.step(host, "mount", [repository, mountDropIn(repository)]),
      );
    }
    const first = software[0] as Software;
    await uploadBuild(session, first);
    session.say("reading the repository", first.host);
    const plan = await this.#run("preview", first, this.#choice, session.args.text("cluster"));
    this.#pending = { first, plan };
    return plan;
  }

  async #run(
    step: "preview" | "restore",
    { host, muster }: Software,
    { at, id }: RunChoice,
    cluster: string | undefined,
  ): Promise<RestorePlan> {
    const map = this.#session.args.text("map");
    const time = at === undefined ? undefined : new Date(at).toISOString();
    const flags = Object.entries({ at: time, backup: id, cluster, map })
      .flatMap(([name, value]) => value === undefined ? [] : `--${name}=${value}`);
    const args = [RESTORE_SECONDS, muster.build, JSON.stringify(this.#access), ...flags];
    if (step === "restore") args.unshift(this.#flags);
    const report = await this.#session.step(host, step, args).catch((error) => {
      const lines = workerLinesOf(error);
      throw lines.length === 0 ? error : failure(messageOf(error), lines.flatMap(errorLines));
    });
    return readPlan(host, report("plan").join(""));
  }

  #print(verb: string, { run, warnings }: RestorePlan): void {
    const time = new Date(run.startedAt).toISOString();
    this.#session.say(`${verb} run ${run.number} of cluster ${run.cluster}, from ${time}`);
    for (const warning of warnings) this.#session.warn(warning);
  }
}

function readPlan({ destination }: Host, json: string): RestorePlan {
  try {
    return JSON.parse(json);
  } catch (error) {
    throw failure(`${destination}: cannot read the output of muster restore: ${messageOf(error)}`);
  }
}

/** With `--json`, an error is a line of JSON too. */
function errorLines(line: string): string[] {
  try {
    const { message, details } = JSON.parse(line);
    return [...message.split("\n"), ...details?.log ?? []];
  } catch {
    return [line];
  }
}
