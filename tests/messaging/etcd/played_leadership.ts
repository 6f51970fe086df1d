import type { LeaderInfo } from "../../../lib/cluster/consensus/mod.ts";
import { VoterNames } from "../../../lib/cluster/consensus/mod.ts";
import { type Json, type Message, Signal } from "../../../lib/base/core/mod.ts";
import type { MembershipService } from "../../../lib/cluster/membership/mod.ts";
import type { Member } from "../../../lib/cluster/membership/swim/mod.ts";
import type { NodeContext } from "../../../lib/base/part/mod.ts";
import type { EtcdEngine } from "../../../lib/messaging/etcd/engine/mod.ts";
import { EtcdLeadership } from "../../../lib/messaging/etcd/etcd_leadership.ts";
import { TALLY } from "../../cluster/state/store/tally_table.ts";
import { FalseEngines } from "./engine/false_engines.ts";
import type { FalseEtcd } from "./engine/false_etcd.ts";
import { LeapingClock } from "./engine/leaping_clock.ts";

/** What a test says of a member. */
export type PlayedMember = Pick<Member, "id" | "state"> & Partial<Member>;

/** The prefix of the cluster. */
export const PREFIX = "/m/";

/** Who leads, as the node "a" knows it: the members and what they answer are the test's. */
export class PlayedLeadership implements Disposable {
  readonly clock: LeapingClock = new LeapingClock();
  readonly engines: FalseEngines = new FalseEngines({ clock: this.clock }, PREFIX);
  readonly etcd: FalseEtcd = this.engines.etcd;
  readonly engine: EtcdEngine = this.engines.another(9, PREFIX);
  readonly members = new Map<string, PlayedMember>();
  /** What all members were told, or one of them: `LEADER in TERM`. */
  readonly told: string[] = [];
  /** Whom membership was asked to look for. */
  readonly met: unknown[] = [];
  /** What other members were called for. */
  readonly called: unknown[] = [];
  /** Whether this node leads, each time that that changed. */
  readonly leading: boolean[] = [];
  readonly context = { phase: "member", self: { address: "10.0.0.1:8001" } };
  readonly leadership: EtcdLeadership;
  readonly #onMember: Signal<[{ member: PlayedMember; previous?: PlayedMember }]> = new Signal();

  /** @param id of this node. */
  constructor(id = "a") {
    const { clock, members, context } = this;
    Object.assign(context, { id, ports: { clock } });
    Object.assign(context.self, { id, name: "ada" });
    this.set({ id, state: "alive" });
    const membership = {
      onChange: this.#onMember,
      member: (id: string) => members.get(id),
      broadcast: (message: Message) => this.told.push(`all: ${shown(message)}`),
      send: (node: string, message: Message) => this.told.push(`${node}: ${shown(message)}`),
      step: (input: { members: unknown[] }) => this.met.push(...input.members),
    } as unknown as MembershipService;
    const call = (member: string, { service, body }: { service: string; body: Json }) => {
      this.called.push([member, service, body]);
      return Promise.resolve("c");
    };
    const client = this.etcd.client();
    this.leadership = new EtcdLeadership(
      context as unknown as NodeContext,
      "lan",
      new VoterNames([{ id: "old", name: "otto", address: "10.0.0.9:8001" }]),
      membership,
      { call } as never,
      { client, engine: this.engine, prefix: PREFIX, tables: [TALLY] },
      { mayVote: () => true, isLeftBelieved: true },
    );
    this.leadership.onLeading.subscribe((isLeading) => this.leading.push(isLeading));
  }

  /** A member comes, or is another than before. */
  set(member: PlayedMember): void {
    const previous = this.members.get(member.id);
    const known = { name: member.id, tags: {}, ...member };
    this.members.set(member.id, known);
    this.#onMember.emit({ member: known, ...previous && { previous } });
  }

  /** Who leads, and in which term, as this node knows it. */
  get view(): string {
    return viewOf(this.leadership.view);
  }

  [Symbol.dispose](): void {
    this.leadership.stop();
    this.engine.stop();
    this.engines[Symbol.dispose]();
  }
}

function viewOf({ leader, term }: Pick<LeaderInfo, "leader" | "term">): string {
  return `${leader ?? "nobody"} in ${term}`;
}

function shown({ master, term }: Message): string {
  return viewOf({ leader: master as string | null ?? undefined, term: term as number });
}
