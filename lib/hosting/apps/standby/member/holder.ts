/**
 * This member as the *holder* of an application's volumes. Its programs may run only while it has a
 * lease from the master, so that they have stopped before the standby takes over. The holder also
 * sends the standby *rounds*: copies of the volumes' files.
 */
import {
  diskMessageOf,
  type Millis,
  type ProcessFence,
  Signal,
} from "../../../../base/core/mod.ts";
import { nextEvent } from "../../dependencies.ts";
import { DEPLOY_RETRY_MS } from "../../limits.ts";
import { HOLDER_LEASE_MS, LEASE_CALL_MS, LEASE_RENEW_MS, LEASE_START_MS } from "../limits.ts";
import type { HolderReport } from "../messages.ts";
import type { AppContext } from "./dependencies.ts";
import { HolderLease } from "./holder_lease.ts";
import type { LocalCopies } from "./local_copies.ts";
import { OutgoingRounds } from "./outgoing_rounds.ts";
import { ResponseGate } from "./response_gate.ts";

/** Renews one application's lease, and reports its rounds to the master. */
export class Holder {
  readonly #context: AppContext;
  readonly #copies: LocalCopies;
  readonly #lease: HolderLease;
  /** Kills the programs when the lease ends. Like `#rounds`, it is absent without `--isolate`. */
  readonly #fence: ProcessFence | undefined;
  readonly #rounds: OutgoingRounds | undefined;
  readonly #gate: ResponseGate | undefined;
  readonly #onReportNeeded = new Signal();
  /** Whether the next report should not wait for its usual time. */
  #shouldReportNow = false;
  /** The request in flight. It resolves to whether the master answered. */
  #renewal: Promise<boolean> | undefined;
  /** When a process last needed the lease. */
  #wantedAt: Millis = -Infinity;
  /** Identifies the planned move for which the lease was given up, to ignore a late grant. */
  #givenUpAt: number | undefined;
  #loss: HolderReport["loss"];

  constructor(context: AppContext, copies: LocalCopies) {
    const { app, node, isolates, processes } = context;
    this.#context = context;
    this.#copies = copies;
    this.#lease = new HolderLease(node.ports.clock);
    this.#fence = isolates ? processes.openFence?.(app, this.#lease) : undefined;
    this.#rounds = this.#fence && new OutgoingRounds(context, copies, this.#fence, {
      ended: () => {
        // In sync, each response may cause a round, and the master needs no report of those.
        const { isInSync, isEligible, handover } = context.assignment().standby ?? {};
        if (!isInSync || !isEligible || handover) this.#reportSoon();
      },
      giveUpLease: (barrier) => {
        this.#givenUpAt = barrier;
        this.#lease.giveUp();
      },
    });
    this.#gate = this.#rounds &&
      new ResponseGate(context, this.#rounds, this.#lease, () => this.#reportSoon());
  }

  /** Whether no process has the lease, or is about to start with it. */
  get isIdle(): boolean {
    const unwantedMs = this.#context.node.ports.clock.now() - this.#wantedAt;
    return this.#fence?.isEmpty !== false && unwantedMs > HOLDER_LEASE_MS;
  }

  /**
   * Gets the lease if it is not held. If no process may start, it returns the reason, as a phrase
   * that continues "the volume X".
   */
  async acquire(): Promise<string | undefined> {
    const { node, assignment } = this.#context;
    if (this.#fence === undefined) return "has a standby, which needs --isolate";
    this.#wantedAt = node.ports.clock.now();
    if (this.#lease.leftMs === 0) {
      const failure = await this.#copies.settle().catch(diskMessageOf);
      if (failure !== undefined) return `cannot be taken over from its standby: ${failure}`;
      // A request in flight may be from before this member could have the lease.
      await this.#renewal;
      if (this.#lease.leftMs === 0) await this.#renew();
    } else if (this.#lease.leftMs < LEASE_RENEW_MS + LEASE_CALL_MS) {
      // The lease is about to end: a renewal has failed, or `#keepRenewing` found none needed.
      await this.#renew();
    }
    const { handover, member, needsAdoption } = assignment().standby ?? {};
    if (handover?.step === "stop") return `is being moved to ${member?.name}`;
    if (needsAdoption) return "waits for muster volume adopt";
    if (this.#loss !== undefined) return `cannot be used: the files here ${this.#loss}`;
    // A first process needs enough of the lease to start. Once programs run, any remaining time is
    // enough.
    if (this.#lease.leftMs > (this.#fence.isEmpty ? LEASE_START_MS : 0)) return undefined;
    return "has a standby, so it waits for the master";
  }

  /** See `MemberStandbys.awaitStandby`. */
  async awaitStandby(): Promise<void> {
    await this.#gate?.pass();
  }

  /** Sends one more round. */
  async flush(): Promise<void> {
    await this.#rounds?.flush();
  }

  /** Renews the lease and sends rounds, until `context.over` aborts. */
  async run(): Promise<void> {
    if (this.#rounds === undefined) return;
    const { assignment, onAssigned } = this.#context;
    let known = assignment();
    const unsubscribe = onAssigned.subscribe(() => {
      if (assignment() !== known) this.#reportSoon();
      known = assignment();
    });
    await Promise.all([this.#rounds.run(), this.#gate?.run(), this.#keepRenewing()]);
    unsubscribe();
    await this.#renewal;
    this.#fence?.[Symbol.dispose]();
  }

  #reportSoon(): void {
    this.#shouldReportNow = true;
    this.#onReportNeeded.emit();
  }

  async #keepRenewing(): Promise<void> {
    const { node, assignment, over } = this.#context;
    while (!over.aborted) {
      await this.#renewal;
      this.#shouldReportNow = false;
      const { standby } = assignment();
      // The rollout that adds or removes `standby` has processes with a lease, but no standby
      // record.
      const isNeeded = standby ? standby.holder.id === node.id : !this.isIdle;
      const hasFailed = isNeeded && !await this.#renew();
      if (this.#shouldReportNow) continue;
      const pauseMs = hasFailed ? DEPLOY_RETRY_MS : LEASE_RENEW_MS;
      await nextEvent(node.ports.clock, this.#onReportNeeded, pauseMs, over);
    }
  }

  #renew(): Promise<boolean> {
    return this.#renewal ??= this.#request().then(() => true, () => false)
      .finally(() => this.#renewal = undefined);
  }

  async #request(): Promise<void> {
    const { node, assignment, requestLease, over } = this.#context;
    const report = await this.#report();
    const sync = this.#gate?.report(report);
    const requestedAt = node.ports.clock.now();
    const isGranted =
      await requestLease({ ...report, ...sync?.fields }, LEASE_CALL_MS, over) === true;
    if (isGranted) sync?.granted();
    const { standby } = assignment();
    const isGivenUp = standby !== undefined &&
      (standby.barrier === this.#givenUpAt || standby.holder.id !== node.id);
    if (isGranted && !isGivenUp) this.#lease.extend(requestedAt);
  }

  async #report(): Promise<HolderReport> {
    const { app, assignment, useOf } = this.#context;
    // Before a new lease, a promoted standby must move its copy into place. The renewal of a
    // running lease skips that, since a busy disk could delay it until the lease ends.
    if (this.#lease.leftMs === 0) await this.#copies.settle();
    const status = await this.#rounds?.status();
    this.#loss = status?.loss;
    const hasCommands = Object.keys(assignment().standby?.volumes ?? {})
      .some((name) => useOf({ app, name }) === "commands");
    return { app, hasCommands, ...status };
  }
}
