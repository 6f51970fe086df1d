import { ClusterError, type ErrorCode } from "../../../base/core/mod.ts";
import type { ProgramPlan } from "../program_options.ts";
import type { GroupView } from "../views.ts";
import { type AcquireLock, ProgramGroup } from "./program_group.ts";
import { type ProgramHost, RunningProgram } from "./running_program.ts";

/**
 * The versions of a node's programs, and their *groups*. A version is one `RunningProgram`. Each
 * program has one current version, and more only while it is being replaced. A group of programs
 * runs only on the member that holds its lock, and each member *claims* (tries to acquire) that.
 */
export class ProgramVersions {
  /** Versions that offer no services: those that have not taken over yet, or have been replaced. */
  readonly aside = new Set<RunningProgram>();
  /** What each application ran before its last deploy, which a failed rollout goes back to. */
  readonly earlier = new Map<string | undefined, readonly RunningProgram[]>();
  readonly #current = new Map<string, RunningProgram>();
  /** A cache of `#current` by application, which every change clears. */
  #byOwner: Map<string | undefined, readonly RunningProgram[]> | undefined;
  readonly #host: ProgramHost;
  readonly #groups = new Map<string, ProgramGroup>();
  readonly #lock: AcquireLock;
  #leaving = new AbortController();

  /** Starts without versions. `lock` acquires the locks of groups. */
  constructor(host: ProgramHost, lock: AcquireLock) {
    this.#host = host;
    this.#lock = lock;
  }

  /** Is aborted once the node stops its programs. */
  get leaving(): AbortSignal {
    return this.#leaving.signal;
  }

  /** The current version of each program by its name, in dependency order. */
  get current(): ReadonlyMap<string, RunningProgram> {
    return this.#current;
  }

  /** Makes a version current, or without one, removes the program. */
  setCurrent(name: string, program: RunningProgram | undefined): void {
    if (program === undefined) this.#current.delete(name);
    else this.#current.set(name, program);
    this.#byOwner = undefined;
  }

  /** Returns the current version of a program, or throws an error with `code`. */
  require(name: string, code: ErrorCode): RunningProgram {
    const program = this.current.get(name);
    if (program === undefined) throw new ClusterError(code, `"${name}" was removed`);
    return program;
  }

  /** The current versions of one owner's programs. The owner is `app`, or else the node itself. */
  of(app: string | undefined): RunningProgram[] {
    this.#byOwner ??= Map.groupBy(this.#current.values(), ({ plan }) => plan.app?.name);
    return [...this.#byOwner.get(app) ?? []];
  }

  /** The current versions, and those that are set aside. */
  all(): RunningProgram[] {
    return [...this.current.values(), ...this.aside];
  }

  /** Those of one program. */
  named(name: string): RunningProgram[] {
    const current = this.#current.get(name);
    return [
      ...current ? [current] : [],
      ...this.aside.values().filter(({ plan }) => plan.name === name),
    ];
  }

  /** Creates a version, which inherits what operators have set for the ones before it. */
  create(plan: ProgramPlan, isAside = false): RunningProgram {
    const program = new RunningProgram(plan, this.#host, this.groupOf(plan), isAside);
    const before = [...this.earlier.get(plan.app?.name) ?? [], ...this.current.values()]
      .filter((other) => other.plan.name === plan.name);
    for (const other of before) program.inherit(other);
    const override = before.length === 0 ? plan.override : undefined;
    const { orders } = this.#host;
    const isStopped = before.length === 0 && (orders.isStopped(plan.name) ?? override?.isStopped);
    if (isStopped) program.stoppedBy = Symbol();
    orders.add(plan, program.stoppedBy !== undefined);
    if (override?.workers) program.scale(override.workers);
    if (isAside) this.aside.add(program);
    return program;
  }

  /** The group that a plan names, which is created when first needed. */
  groupOf({ group, isSingleton }: ProgramPlan): ProgramGroup | undefined {
    if (group === undefined) return undefined;
    // A *singleton* is a group of one program that is killed when its lock expires. A group that
    // becomes one keeps its lock's name, but needs another lease.
    const key = `${isSingleton} ${group}`;
    const known = this.#groups.get(key) ??
      new ProgramGroup(group, this.#host.node, this.#lock, this.leaving, isSingleton);
    this.#groups.set(key, known);
    return known;
  }

  /** Makes the versions in `to` current, and sets aside those in `from` that they replace. */
  takeOver(from: readonly RunningProgram[], to: readonly RunningProgram[]): void {
    for (const program of from.filter((each) => !to.includes(each))) {
      this.aside.add(program);
      program.setActive(false);
    }
    // A program that is replaced on its own keeps its place in the order.
    const kept = to.length === 1 ? to[0]?.plan.name : undefined;
    for (const { plan } of from) if (plan.name !== kept) this.setCurrent(plan.name, undefined);
    for (const program of to) this.setCurrent(program.plan.name, program);
    for (const program of to) if (this.aside.delete(program)) program.setActive(true);
  }

  /** The groups that current versions belong to. */
  groups(): GroupView[] {
    const used = new Set([...this.current.values()].map(({ group }) => group));
    return [...this.#groups.values()].filter((group) => used.has(group))
      .map((group) => group.view());
  }

  /** Cancels the switches in progress, and ends the groups' claims to their locks. */
  beginLeave(): void {
    this.#leaving.abort();
  }

  /** Forgets the groups, whose claims have ended, so that later versions get new ones. */
  forgetGroups(): void {
    this.#groups.clear();
  }

  /** Allows switches and claims again, after a cancelled leave. */
  cancelLeave(): void {
    this.#leaving = new AbortController();
  }
}
