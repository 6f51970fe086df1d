import {
  type Clock,
  ClusterError,
  isInteger,
  type Json,
  type JsonObject,
  MEMBERS_MAX,
  type Millis,
  type NodeId,
  REGAINED_TERMS,
  sleep,
} from "../core/mod.ts";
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

/** What every member has to know to judge who is at the other end of its links. */
export interface Policy {
  /** Grows when the cluster was founded anew from what was left: older policies no longer count. */
  readonly epoch: number;
  /** How new it is: within an epoch it never goes back. */
  readonly revision: number;
  /** Who may not come back. */
  readonly removed: readonly NodeId[];
  /** The certificates of the authorities that are trusted, in PEM. */
  readonly trust: readonly string[];
  /** Milliseconds since 1970, by the clock of the master. */
  readonly time: Millis;
  /** The pin of the authority that signs, and over how long others' certificates are renewed. */
  readonly signing: { readonly pin: string; readonly overMs: Millis };
}

/** What a member says when it asks for the policy. */
export interface Said {
  /** How new the policy is that it goes by. */
  readonly revision: number;
  /** The pin of the authority that has signed the certificate that it shows. */
  readonly signer: string;
}

/**
 * Brings every member the cluster's policy within moments: each asks the master for a newer one
 * than it has, and is answered when there is one. Without a master the last one goes on counting.
 */
export class PolicyKeeper {
  readonly #clock: Clock;
  readonly #table: AgreedTable<SecurityTable, SecurityCommand>;
  readonly #calls: AdmissionCalls;
  readonly #consensus: Pick<Leadership, "onApplied" | "view">;
  readonly #changed: (policy: Policy) => void;
  readonly #skewed: (aheadMs: Millis) => void;
  readonly #signer: () => string;
  /** When it was last told that clocks differ, on this node's monotonic clock. */
  #toldAt: Millis = -Infinity;
  /**
   * What each member said of itself to this node as the master, who asked last the last. At most
   * `MEMBERS_MAX`: nodes without a folder come as others each time.
   */
  readonly known: Map<NodeId, Said> = new Map();
  /** Ends the waits of members that asked this node. */
  readonly #waiting = new Set<() => void>();
  #epoch = 0;
  #revision = 0;
  /** When the master said last what holds, even if it was known, on this node's clock. */
  #heardAt: Millis | undefined;

  /**
   * @param changed told each newer policy.
   * @param skewed told, once an hour, by how much this machine's clock is ahead of the master's.
   * @param signer the pin of the authority that signed this node's certificate.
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

  /** How new the policy is that this node goes by. */
  get revision(): number {
    return this.#revision;
  }

  /** How long ago the master said so; `undefined` before it has. */
  get ageMs(): Millis | undefined {
    return this.#heardAt === undefined ? undefined : this.#clock.now() - this.#heardAt;
  }

  /** Asks for newer policies until it is told to end. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        this.#take(await this.#ask());
      } catch {
        await sleep(this.#clock, POLICY_RETRY_MS, signal);
      }
    }
  }

  /** Tells the master at once that this node shows another certificate. */
  tell(): void {
    void this.#ask().catch(() => {});
  }

  async #ask(): Promise<Policy> {
    const own = { since: this.#revision, epoch: this.#epoch, signer: this.#signer() };
    const policy = await this.#calls.leader({ op: "policy", ...own }, 2 * POLICY_WAIT_MS);
    return policy as unknown as Policy;
  }

  /** Answers a member, as the master: at once when there is a newer policy, else after a while. */
  async answer(from: NodeId, asked: JsonObject): Promise<JsonObject> {
    const { since } = asked;
    const epoch = Math.floor(this.#consensus.view.term / REGAINED_TERMS);
    const revision = isInteger(since) && asked["epoch"] === epoch ? since : 0;
    this.known.delete(from);
    this.known.set(from, { revision, signer: String(asked["signer"]) });
    const [oldest] = this.known.keys();
    if (this.known.size > MEMBERS_MAX) this.known.delete(oldest as NodeId);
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

  /** Waits until members go by today's policy, as the master; gives those that do not in time. */
  async unheard(members: readonly NodeId[]): Promise<readonly NodeId[]> {
    const { revision } = this.#table.copy;
    const giveUpAt = this.#clock.now() + HEARD_MS;
    while (true) {
      const missing = members.filter((id) => (this.known.get(id)?.revision ?? 0) < revision);
      if (missing.length === 0 || this.#clock.now() >= giveUpAt) return missing;
      await sleep(this.#clock, HEARD_LOOK_MS);
    }
  }

  /** Answers those that wait for a newer policy: this node ends. */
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

  /** Certificates and tokens begin and end by the clocks of all members. */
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
 * Takes a member's certificates their worth, as the master: it is over once all live members know
 * that, or after a few seconds.
 *
 * @param at milliseconds since 1970, by the clock of the master.
 * @returns what an operator is told: until when it can deceive members that hear no policy, and
 * which have not heard of it.
 */
export async function removeMember(
  table: AgreedTable<SecurityTable, SecurityCommand>,
  policy: PolicyKeeper,
  members: { live(): readonly NodeId[]; nameOf(node: NodeId): string },
  node: NodeId,
  at: Millis,
): Promise<Json> {
  const { notAfter, kind } = (await table.read()).issued.get(node) ?? {};
  await table.propose({ type: "security-remove", node, at });
  const unheard = await policy.unheard(members.live().filter((each) => each !== node));
  return {
    certificateEndsAt: notAfter ?? null,
    knewAuthority: kind === "voter",
    unheard: unheard.map((each) => members.nameOf(each)),
  };
}

/** What people are told of a machine's clock that is so far ahead of the master's. */
export function skewText(aheadMs: Millis): string {
  const seconds = Math.round(Math.abs(aheadMs) / 1_000);
  return `This machine's clock is ${seconds} s ${aheadMs > 0 ? "ahead of" : "behind"} the ` +
    "master's: correct it, because certificate and token validity depend on it";
}
