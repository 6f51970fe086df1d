import { ClusterError, type NodeId } from "../../../base/core/mod.ts";
import type { Problem } from "../../problems/mod.ts";
import {
  ALERTS_PROBE_SERVICE,
  ALERTS_VOTER_SERVICE,
  type AlertsDependencies,
} from "../dependencies.ts";
import { advance, emptyLedger, isSilenced, type Ledger, Outbox } from "../ledger/mod.ts";
import { Courier } from "./courier.ts";
import { MEMBER_CALL_MS } from "./limits.ts";
import { LossFile } from "./loss_file.ts";

/** What a voter tells the others, so that only one of those that reach each other sends. */
export type Standing = "connected" | "waiting" | "reporting" | "unable";

/** Reports that this voter reaches no majority, or no etcd. Nothing can be replicated then. */
export class MajorityWatch {
  readonly #dependencies: AlertsDependencies;
  readonly #over: AbortSignal;
  readonly #courier: Courier;
  readonly #file: LossFile;
  readonly #restored: Promise<void>;
  #ledger: Ledger = emptyLedger(0);

  constructor(dependencies: AlertsDependencies, over: AbortSignal) {
    this.#dependencies = dependencies;
    this.#over = over;
    this.#courier = new Courier(dependencies, new Outbox(), over);
    this.#file = new LossFile(dependencies.node);
    this.#restored = this.#file.read().then((loss) => {
      if (loss?.sent) this.#ledger = { ...this.#ledger, tracked: [loss] };
    });
  }

  get standing(): Standing {
    const [loss] = this.#ledger.tracked;
    if (loss === undefined) return "connected";
    if (loss.sent !== null) return this.#courier.reachesNobody ? "unable" : "reporting";
    if (loss.goneSince !== null) return "connected";
    const { table, node: { ports: { clock } } } = this.#dependencies;
    const isMuted = isSilenced(table.copy.record.silences, loss.subject, clock.wallTime());
    return isMuted ? "unable" : "waiting";
  }

  async tick(): Promise<void> {
    const { node, table } = this.#dependencies;
    await this.#restored;
    const isLost = this.#isVoter(node.id) && !await this.#reachesMajority();
    const defers = isLost && !this.#ledger.tracked[0]?.sent && await this.#isLeftToAnother();
    // A loss that another voter reports must not count towards this one's next.
    if (defers) this.#ledger = { ...this.#ledger, tracked: [] };
    const time = Math.floor(node.ports.clock.wallTime());
    const problems = isLost ? [this.#problem()] : [];
    const list = { time, problems, events: [], missing: [], isHeld: false };
    const { ledger, news } = advance(this.#ledger, list, table.copy.record.silences);
    this.#ledger = ledger;
    if (news !== undefined && news.items[0]?.state !== "reminder") this.#courier.enqueue(news);
    this.#courier.flush();
    // A message that nobody has got must be written again after a restart.
    const { recipients } = this.#courier.outbox;
    if (
      recipients.some(({ waiting, deliveredAt }) => waiting.length === 0 && deliveredAt !== null)
    ) {
      await this.#file.update(ledger.tracked.find(({ sent }) => sent));
    }
  }

  /** With the etcd backend, every member that may vote counts as a voter. */
  #isVoter(id: NodeId): boolean {
    const { consensus, keys } = this.#dependencies;
    return consensus.stateIn === undefined ? consensus.view.voters.includes(id) : keys.mayVote(id);
  }

  async #reachesMajority(): Promise<boolean> {
    try {
      const { leaderCalls } = this.#dependencies.state;
      await leaderCalls.call(ALERTS_PROBE_SERVICE, null, MEMBER_CALL_MS, this.#over, true);
      return true;
    } catch (error) {
      // That is the answer of an older master.
      return ClusterError.from(error).code === "NOT_READY";
    }
  }

  async #isLeftToAnother(): Promise<boolean> {
    const { node, membership, rpc } = this.#dependencies;
    const request = {
      service: ALERTS_VOTER_SERVICE,
      body: null,
      timeoutMs: MEMBER_CALL_MS,
      signal: this.#over,
    };
    const others = membership.members()
      .filter(({ id, state }) => id !== node.id && state === "alive" && this.#isVoter(id));
    const answers = await Promise.all(others.map(async ({ id }) => {
      const standing = await rpc.client.call(id, request).catch(() => undefined);
      return standing === "reporting" || (standing === "waiting" && id < node.id);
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
