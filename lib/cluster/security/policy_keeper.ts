import {
  type Clock,
  ClusterError,
  isInteger,
  MEMBERS_MAX,
  type Millis,
  type NodeId,
  REGAINED_TERMS,
  setNewest,
  sleep,
} from "../../base/core/mod.ts";
import type { Leadership } from "../consensus/mod.ts";
import type { AgreedTable } from "../state/mod.ts";
import type { AdmissionCalls } from "./admission_calls.ts";
import {
  CLOCK_SKEW_MS,
  HEARD_LOOK_MS,
  HEARD_MS,
  POLICY_RETRY_MS,
  POLICY_WAIT_MS,
  SKEW_AGAIN_MS,
} from "./rules/mod.ts";
import type { SecurityCommand } from "./security_commands.ts";
import type { SecurityTable } from "./security_table.ts";
import type { MemberRemoval, Policy } from "./policy.ts";

/** What a member reports when it polls for the policy. */
export interface Said {
  /** The revision of its current policy. */
  readonly revision: number;
  /** The pin of the CA that signed its certificate. */
  readonly signer: string;
}

/**
 * Distributes the policy: each member long-polls the master for a newer one. Without a master, the
 * last one stays in force.
 */
export class PolicyKeeper {
  readonly #clock: Clock;
  readonly #table: AgreedTable<SecurityTable, SecurityCommand>;
  readonly #calls: AdmissionCalls;
  readonly #consensus: Pick<Leadership, "onApplied" | "view">;
  readonly #changed: (policy: Policy) => void;
  readonly #skewed: (aheadMs: Millis) => void;
  readonly #signer: () => string;
  /** When clock skew was last reported, on the monotonic clock. */
  #toldAt: Millis = -Infinity;
  /**
   * On the master, each member's last report, oldest first. Capped at `MEMBERS_MAX`, since a node
   * without a data directory has a new id at each start.
   */
  readonly known: Map<NodeId, Said> = new Map();
  /** Ends the pending long polls. */
  readonly #waiting = new Set<() => void>();
  #epoch = 0;
  #revision = 0;
  /** When the master last replied, even with an unchanged policy. */
  #heardAt: Millis | undefined;

  /**
   * @param changed receives each newer policy.
   * @param skewed receives, at most hourly, how far this clock is ahead of the master's.
   * @param signer returns the pin of the CA that signed this node's certificate.
   */
  constructor(
    clock: Clock,
    table: AgreedTable<SecurityTable, SecurityCommand>,
    calls: AdmissionCalls,
    consensus: Pick<Leadership, "onApplied" | "view">,
    changed: (policy: Policy) => void,
    skewed: (aheadMs: Millis) => void,
    signer: () => string,
  ) {
    this.#signer = signer;
    this.#clock = clock;
    this.#table = table;
    this.#calls = calls;
    this.#consensus = consensus;
    this.#changed = changed;
    this.#skewed = skewed;
  }

  /** The revision of this node's policy. */
  get revision(): number {
    return this.#revision;
  }

  /** The time since the master last confirmed it, if it has. */
  get ageMs(): Millis | undefined {
    return this.#heardAt === undefined ? undefined : this.#clock.now() - this.#heardAt;
  }

  /** Polls for newer policies until aborted. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        this.#take(await this.#ask());
      } catch {
        await sleep(this.#clock, POLICY_RETRY_MS, signal);
      }
    }
  }

  /** Reports a new certificate to the master at once. */
  tell(): void {
    void this.#ask().catch(() => {});
  }

  #ask(): Promise<Policy> {
    const own = { since: this.#revision, epoch: this.#epoch, signer: this.#signer() };
    return this.#calls.leader({ op: "policy", ...own }, 2 * POLICY_WAIT_MS);
  }

  /** Answers a long poll on the master, when there is a newer policy or after a timeout. */
  async answer(
    from: NodeId,
    asked: { since: number; epoch: number; signer: string },
  ): Promise<Policy> {
    const epoch = Math.floor(this.#consensus.view.term / REGAINED_TERMS);
    const revision = asked.epoch === epoch ? asked.since : 0;
    setNewest(this.known, from, { revision, signer: asked.signer }, MEMBERS_MAX);
    const table = await this.#table.read();
    if (table.revision <= revision) await this.#newer(revision);
    const { removed, authorities, signing, rotation, revision: now } = this.#table.copy;
    return {
      epoch,
      revision: now,
      removed: [...removed.keys()],
      trust: authorities.map(({ certificate }) => certificate),
      time: Math.floor(this.#clock.wallTime()),
      signing: { pin: signing?.pin ?? "", overMs: rotation?.overMs ?? 0 },
    };
  }

  /** On the master, waits for members to have the current policy, and returns the late ones. */
  async unheard(members: readonly NodeId[]): Promise<readonly NodeId[]> {
    const { revision } = this.#table.copy;
    const giveUpAt = this.#clock.now() + HEARD_MS;
    while (true) {
      const missing = members.filter((id) => (this.known.get(id)?.revision ?? 0) < revision);
      if (missing.length === 0 || this.#clock.now() >= giveUpAt) return missing;
      await sleep(this.#clock, HEARD_LOOK_MS);
    }
  }

  /** Ends the pending long polls. */
  stop(): void {
    for (const end of [...this.#waiting]) end();
  }

  #take(policy: Policy): void {
    if (!isInteger(policy.revision)) throw new ClusterError("BAD_MESSAGE", "That is not a policy");
    this.#heardAt = this.#clock.now();
    this.#compareClocks(policy);
    const isNewer = policy.epoch > this.#epoch ||
      (policy.epoch === this.#epoch && policy.revision > this.#revision);
    if (!isNewer) return;
    this.#epoch = policy.epoch;
    this.#revision = policy.revision;
    this.#changed(policy);
  }

  /** Warns about clock skew, since each member checks expiry by its own clock. */
  #compareClocks({ time }: Policy): void {
    const aheadMs = this.#clock.wallTime() - time;
    const now = this.#clock.now();
    if (Math.abs(aheadMs) < CLOCK_SKEW_MS || now - this.#toldAt < SKEW_AGAIN_MS) return;
    this.#toldAt = now;
    this.#skewed(aheadMs);
  }

  #newer(revision: number): Promise<void> {
    return new Promise((resolve) => {
      const end = () => {
        timer.cancel();
        stop();
        this.#waiting.delete(end);
        resolve();
      };
      this.#waiting.add(end);
      const timer = this.#clock.setTimer(POLICY_WAIT_MS, end);
      const stop = this.#consensus.onApplied.subscribe(() => {
        if (this.#table.copy.revision > revision) end();
      });
    });
  }
}

/**
 * On the master, revokes a member's certificates, and waits a few seconds for all live members to
 * learn of it. `at` is in Unix milliseconds.
 */
export async function removeMember(
  table: AgreedTable<SecurityTable, SecurityCommand>,
  policy: PolicyKeeper,
  members: { live(): readonly NodeId[]; nameOf(node: NodeId): string },
  node: NodeId,
  at: Millis,
): Promise<MemberRemoval> {
  const { notAfter, kind } = (await table.read()).issued.get(node) ?? {};
  await table.propose({ type: "security-remove", node, at });
  const unheard = await policy.unheard(members.live().filter((each) => each !== node));
  return {
    certificateEndsAt: notAfter ?? null,
    knewAuthority: kind === "voter",
    unheard: unheard.map((each) => members.nameOf(each)),
  };
}

/** The warning about clock skew. */
export function skewText(aheadMs: Millis): string {
  const seconds = Math.round(Math.abs(aheadMs) / 1_000);
  return `This machine's clock is ${seconds} s ${aheadMs > 0 ? "ahead of" : "behind"} the ` +
    "master's: correct it, because certificate and token validity depend on it";
}
