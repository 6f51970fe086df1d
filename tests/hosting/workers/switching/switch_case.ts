import type { ClusterError, Millis } from "../../../../lib/base/core/mod.ts";
import type { ProgramView } from "../../../../lib/base/wire/mod.ts";
import type { ProgramPlan } from "../../../../lib/hosting/workers/mod.ts";
import { needsNewWorkers, runnable } from "./generated_files.ts";
import type { Behavior, Spawn } from "./scripted_programs.ts";
import {
  APP,
  nameOf,
  plansOf,
  type Probe,
  type Programs,
  SimulatedMember,
  type Target,
  targetsOf,
} from "./simulated_member.ts";

/** Milliseconds between probes. Each step of the switch is followed by one too. */
const PROBE_MS: Millis = 330;
/** Unanswered probes of one target, beyond which no more are sent: they would fill its queue. */
const PROBES_IN_FLIGHT = 12;
/** Milliseconds after the verdict in which traffic goes on. */
const AFTERWARDS_MS: Millis = 700;
/** Milliseconds in which a program recovers from its failures: above the longest backoff. */
const RECOVERY_MS: Millis = 60_000;
/** Milliseconds that anything else may take: above the sum of all timeouts. */
const PATIENCE_MS: Millis = 500_000;

/** An operator's command. */
export interface Order {
  readonly op: "stop" | "start" | "scale" | "restart" | "reload";
  readonly program: string;
  readonly workers?: number;
}

/** A switch, and everything that happens to it. Times count from its beginning. */
export interface SwitchCase {
  /** A `release` replaces every program; the others only those that have changed. */
  readonly via: "release" | "deploy" | "config";
  readonly old: Programs;
  readonly next: Programs;
  /** Programs that are slow to start or stop, or ignore SIGTERM, in both versions. */
  readonly slow: Readonly<Record<string, Behavior>>;
  /** A group whose lock another member holds all the time. */
  readonly groupElsewhere?: string;
  readonly before?: readonly Order[];
  /** Until the verdict, the new version's processes behave so, except for the first `spared`. */
  readonly fault?: {
    readonly program: string;
    readonly spared: number;
    readonly behavior: Behavior;
  };
  /** A port of the new file that other software has bound. */
  readonly takenPort?: number;
  /** Whether processes of the old version that start before the verdict exit at once. */
  readonly isOldBroken?: boolean;
  readonly during?: { readonly atMs: Millis; readonly action: Order | "cancel" | "leave" };
}

/** One of the two files, as the reader understands it. */
export interface Version {
  readonly plans: readonly ProgramPlan[];
  /** The version that a program's processes answer with. */
  of(program: string): string;
}

/** What was observed of a case. Times are the simulator's. */
export interface Observation {
  readonly given: SwitchCase;
  readonly old: Version;
  readonly next: Version;
  readonly targets: readonly Target[];
  readonly startedAt: Millis;
  readonly steps: { readonly at: Millis; readonly text: string }[];
  readonly spawns: readonly Spawn[];
  /** The processes that were given the case's fault. */
  readonly faulty: Spawn[];
  readonly probes: readonly Probe[];
  /** When each port first refused or reset connections, from the switch's beginning. */
  readonly refusedAt: Map<number, Millis>;
  /** What did not end in time. */
  readonly stuck: string[];
  verdict?: { readonly at: Millis; readonly error?: ClusterError; readonly running: Spawn[] };
  /** When `during` happened, unless the verdict came first. */
  interruptedAt?: Millis;
  /** Whether the node took the order in `during`. */
  isOrderAccepted?: boolean;
  /** The state once all has calmed down, unless the node has left. */
  settled?: { readonly at: Millis; readonly views: ProgramView[]; readonly running: Spawn[] };
  /** The processes that outlive the node, including the proxy. */
  survivors: number;
}

/** Starts the old file, switches under traffic, lets the member calm down, and stops it. */
export async function observe(given: SwitchCase): Promise<Observation> {
  using member = await SimulatedMember.start(1);
  const versionOf = (name: string) => {
    const [old, next] = [given.old[name], given.next[name]];
    return given.via === "release" || !old || !next || needsNewWorkers(old, next) ? "v2" : "v1";
  };
  const files = { old: runnable(given.old, () => "v1"), next: runnable(given.next, versionOf) };
  const apply = (file: Programs, signal?: AbortSignal): Promise<unknown> =>
    given.via === "config" ? member.reloadConfig(file) : member.deploy(file, signal);
  member.processes.behaviorOf = ({ program }) => given.slow[program] ?? {};
  if (given.groupElsewhere !== undefined) {
    await member.holdGroup(`${given.via === "config" ? "" : `${APP}/`}${given.groupElsewhere}`);
  }
  // The first version is not on trial here, so it need not wait for `minHealthyMs`.
  await member.complete(apply(withoutTrial(files.old)));
  await member.complete(apply(files.old));
  await calmDown(member);
  for (const { op, program, workers } of given.before ?? []) {
    await member.complete(member.order(op, program, workers));
  }
  await calmDown(member);

  const old = { plans: plansOf(files.old), of: () => "v1" };
  const next = { plans: plansOf(files.next), of: versionOf };
  const targets = [...old.plans, ...next.plans].flatMap(targetsOf);
  const seen: Observation = {
    ...{ given, old, next, startedAt: member.now, survivors: 0 },
    ...{ steps: [], faulty: [], stuck: [], refusedAt: new Map() },
    targets: [...new Map(targets.map((target) => [nameOf(target), target])).values()],
    spawns: member.processes.spawns,
    probes: member.probes,
  };
  await new SwitchRun(member, seen).run((signal) => apply(files.next, signal));
  return seen;
}

function withoutTrial(programs: Programs): Programs {
  return Object.fromEntries(
    Object.entries(programs).map(([name, program]) => [name, { ...program, minHealthyMs: 0 }]),
  );
}

/** Waits until every program is stopped, waits for its group or is ready, and returns `ps`. */
async function calmDown(member: SimulatedMember): Promise<ProgramView[]> {
  const end = member.now + RECOVERY_MS;
  while (true) {
    const views = await member.ps();
    const isCalm = views.every(({ state, workers }) =>
      state === "stopped" || state === "waiting"
        ? workers.length === 0
        : workers.length > 0 && workers.every(({ state }) => state === "ready")
    );
    if (isCalm || member.now >= end) return views;
    await member.run(500);
  }
}

class SwitchRun {
  readonly #member: SimulatedMember;
  readonly #seen: Observation;
  readonly #cancel = new AbortController();
  readonly #inFlight = new Map<Target, Probe[]>();
  /** The operations that have not ended. */
  readonly #pending = new Set<string>();
  #isProbing = true;
  #isProbeDue = false;
  #rounds = 0;
  #hasLeft = false;

  constructor(member: SimulatedMember, seen: Observation) {
    this.#member = member;
    this.#seen = seen;
  }

  async run(apply: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
    const [member, seen] = [this.#member, this.#seen];
    this.#injectFaults();
    this.#watch();
    const judge = (error?: ClusterError) => {
      seen.verdict = { at: member.now, ...error && { error }, running: member.processes.running };
      this.#note(`verdict: ${error === undefined ? "success" : error.message}`);
    };
    this.#track("the switch", apply(this.#cancel.signal).then(() => judge(), judge));
    await this.#waitForOperations();
    if (!this.#hasLeft) {
      await member.run(AFTERWARDS_MS);
      this.#isProbing = false;
      const views = await calmDown(member);
      seen.settled = { at: member.now, views, running: member.processes.running };
      // A proxy learns of a ready worker a moment after `ps` does.
      await member.run(1);
      this.#probe();
    }
    this.#isProbing = false;
    await member.run(PATIENCE_MS, () => seen.probes.every(({ outcome }) => outcome !== undefined));
    if (!this.#hasLeft) this.#leave();
    await this.#waitForOperations();
    await member.run(10);
    seen.survivors = member.processes.count;
  }

  #injectFaults(): void {
    const [member, seen] = [this.#member, this.#seen];
    const { slow, fault, isOldBroken, takenPort, during } = seen.given;
    let count = 0;
    member.processes.behaviorOf = (spawn) => {
      const usual = slow[spawn.program] ?? {};
      if (seen.verdict !== undefined) return usual;
      const isReplaced = seen.next.of(spawn.program) === "v2";
      if (spawn.version === "v1") return isOldBroken && isReplaced ? { exitsAfterMs: 20 } : usual;
      if (spawn.program !== fault?.program || count++ < fault.spared) return usual;
      seen.faulty.push(spawn);
      return { ...usual, ...fault.behavior };
    };
    if (takenPort !== undefined) member.sockets.taken.add(takenPort);
    if (during !== undefined) member.world.after(during.atMs, () => this.#interrupt(during.action));
  }

  #interrupt(action: Order | "cancel" | "leave"): void {
    const [member, seen] = [this.#member, this.#seen];
    if (seen.verdict !== undefined) return;
    seen.interruptedAt = member.now;
    this.#note(`operator: ${JSON.stringify(action)}`);
    if (action === "cancel") return this.#cancel.abort();
    if (action === "leave") return this.#leave();
    const ordered = member.order(action.op, action.program, action.workers).then(
      () => seen.isOrderAccepted = true,
      (error) => this.#note(`${action.op} failed: ${error.message}`),
    );
    this.#track(`the ${action.op}`, ordered);
  }

  #leave(): void {
    this.#hasLeft = true;
    this.#isProbing = false;
    this.#track("the leave", this.#member.leave());
  }

  #watch(): void {
    const [member, seen] = [this.#member, this.#seen];
    const ports = new Set(
      seen.targets.flatMap((each) => typeof each === "string" ? [] : each.port),
    );
    const refuse = (port: number) => {
      if (!this.#hasLeft && ports.delete(port)) seen.refusedAt.set(port, member.now);
    };
    member.sockets.onReset = refuse;
    member.onSettled = () => {
      for (const port of ports) if (!member.sockets.accepts(port)) refuse(port);
    };
    member.onStep = (text) => {
      this.#note(text);
      if (this.#isProbeDue) return;
      this.#isProbeDue = true;
      member.world.after(0.001, () => {
        this.#isProbeDue = false;
        if (this.#isProbing) this.#probe();
      });
    };
    const tick = () => {
      if (!this.#isProbing) return;
      this.#probe();
      member.world.after(PROBE_MS, tick);
    };
    tick();
  }

  #probe(): void {
    const method = this.#rounds++ % 2 === 0 ? "POST" : "GET";
    for (const target of this.#seen.targets) {
      const open = this.#inFlight.get(target)?.filter(({ outcome }) => !outcome) ?? [];
      if (open.length < PROBES_IN_FLIGHT) open.push(this.#member.probe(target, method));
      this.#inFlight.set(target, open);
    }
  }

  #note(text: string): void {
    this.#seen.steps.push({ at: this.#member.now, text });
  }

  #track(name: string, operation: Promise<unknown>): void {
    this.#pending.add(name);
    void operation.then(() => this.#pending.delete(name));
  }

  async #waitForOperations(): Promise<void> {
    await this.#member.run(PATIENCE_MS, () => this.#pending.size === 0);
    this.#seen.stuck.push(...this.#pending);
    this.#pending.clear();
  }
}
