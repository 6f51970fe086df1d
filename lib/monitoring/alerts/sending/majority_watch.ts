import type { NodeId } from "../../../base/core/mod.ts";
import type { Problem } from "../../health/mod.ts";
import type { AlertsDependencies } from "../dependencies.ts";
import { advance, emptyLedger, isSilenced, type Ledger, Outbox } from "../ledger/mod.ts";
import { ALERTS_PROBE_SERVICE, ALERTS_VOTER_SERVICE, type VoterStatus } from "../services.ts";
import { Courier } from "./courier.ts";
import { MEMBER_CALL_MS } from "./limits.ts";
import { LossFile } from "./loss_file.ts";

/**
 * Alerts when this voter cannot reach a majority of the voters, or, with the etcd backend, cannot
 * reach etcd. It cannot rely on a master or write replicated state then, so it keeps its own ledger
 * (the record of problems and sent alerts) and its own outbox.
 */
export class MajorityWatch {
  readonly #dependencies: AlertsDependencies;
  readonly #stopped: AbortSignal;
  readonly #courier: Courier;
  readonly #file: LossFile;
  readonly #restored: Promise<void>;
  #ledger: Ledger = emptyLedger(0);

  constructor(dependencies: AlertsDependencies, stopped: AbortSignal) {
    this.#dependencies = dependencies;
    this.#stopped = stopped;
    this.#courier = new Courier(dependencies, new Outbox(), stopped);
    this.#file = new LossFile(dependencies.node);
    this.#restored = this.#file.read().then((loss) => {
      if (loss?.sent) this.#ledger = { ...this.#ledger, tracked: [loss] };
    });
  }

  get status(): VoterStatus {
    const [loss] = this.#ledger.tracked;
    if (loss === undefined) return "connected";
    if (loss.sent !== null) return this.#courier.isEveryChannelFailing ? "unable" : "reporting";
    if (loss.goneSince !== null) return "connected";
    const { table, node: { ports: { clock } } } = this.#dependencies;
    const isMuted = isSilenced(table.copy.record.silences, loss.subject, clock.wallTime());
    return isMuted ? "unable" : "waiting";
  }

  async tick(): Promise<void> {
    const { node, table } = this.#dependencies;
    await this.#restored;
    const isLost = this.#isVoter(node.id) && !await this.#reachesMajority();
    const shouldDefer = isLost && !this.#ledger.tracked[0]?.sent &&
      await this.#isReportedByAnother();
    // Another voter reports this outage, so forget it. The ledger adds up short outages, and would
    // otherwise alert too early for the next one.
    if (shouldDefer) this.#ledger = { ...this.#ledger, tracked: [] };
    const time = Math.floor(node.ports.clock.wallTime());
    const problems = isLost ? [this.#problem()] : [];
    const list = { time, problems, events: [], missing: [], isHeld: false };
    const { ledger, batch } = advance(this.#ledger, list, table.copy.record.silences);
    this.#ledger = ledger;
    if (batch !== undefined && batch.items[0]?.state !== "reminder") this.#courier.enqueue(batch);
    this.#courier.flush();
    // The outbox is lost in a restart. The file therefore changes only after a channel has
    // received the message; until then, a restarted voter composes the message again.
    const isDelivered = this.#courier.outbox.recipients
      .some(({ waiting, deliveredAt }) => waiting.length === 0 && deliveredAt !== null);
    if (isDelivered) await this.#file.update(ledger.tracked.find(({ sent }) => sent));
  }

  /**
   * With the etcd backend (`stateIn` is set), there are no Raft voters, so every member that was
   * admitted as a voter counts.
   */
  #isVoter(id: NodeId): boolean {
    const { consensus, keys } = this.#dependencies;
    return consensus.stateIn === undefined ? consensus.view.voters.includes(id) : keys.mayVote(id);
  }

  async #reachesMajority(): Promise<boolean> {
    try {
      const { leaderCalls } = this.#dependencies.state;
      await ALERTS_PROBE_SERVICE.call(
        null,
        (service, body) => leaderCalls.call(service, body, MEMBER_CALL_MS, this.#stopped, true),
      );
      return true;
    } catch {
      return false;
    }
  }

  /**
   * Whether another voter has sent the alert, or will. Among waiting voters, the lowest id does.
   */
  async #isReportedByAnother(): Promise<boolean> {
    const { node, membership, rpc } = this.#dependencies;
    const limits = { timeoutMs: MEMBER_CALL_MS, signal: this.#stopped };
    const others = membership.members()
      .filter(({ id, state }) => id !== node.id && state === "alive" && this.#isVoter(id));
    const answers = await Promise.all(others.map(async ({ id }) => {
      const status = await ALERTS_VOTER_SERVICE.call(
        null,
        (service, body) => rpc.client.call(id, { service, body, ...limits }),
      ).catch(() => undefined);
      return status === "reporting" || (status === "waiting" && id < node.id);
    }));
    return answers.includes(true);
  }

  #problem(): Problem {
    const { node: { self }, consensus, membership } = this.#dependencies;
    const away = consensus.view.voters
      .filter((id) => membership.member(id)?.state !== "alive")
      .map((id) => consensus.nameOf(id)).sort();
    const lost = consensus.stateIn === undefined
      ? "a majority of the voters"
      : "etcd, or a master that uses it";
    const silent = away.length > 0 ? `: no answer from ${away.join(", ")}` : "";
    return {
      id: `NO_MAJORITY:${self.name}`,
      code: "NO_MAJORITY",
      subject: { kind: "member", name: self.name },
      severity: "critical",
      message: `${self.name} cannot reach ${lost}${silent}`,
      next: "muster status",
      since: null,
      sources: [],
    };
  }
}
