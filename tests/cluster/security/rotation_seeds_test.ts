import { assertEquals } from "@std/assert";
import {
  ClusterError,
  type JsonObject,
  type Millis,
  type NodeId,
  SeededRandom,
} from "../../../lib/base/core/mod.ts";
import { AuthorityRotation } from "../../../lib/cluster/security/authority_rotation.ts";
import type { AdmissionCalls } from "../../../lib/cluster/security/admission_calls.ts";
import { KeySharing } from "../../../lib/cluster/security/key_sharing.ts";
import type { PolicyKeeper, Said } from "../../../lib/cluster/security/policy_keeper.ts";
import {
  AuthorityKeys,
  type AuthorityRecord,
  type Cryptography,
  type SecuredIdentity,
  type SecurityCommand,
  SecurityTable,
} from "../../../lib/cluster/security/mod.ts";
import { ROTATION_PATIENCE_MS } from "../../../lib/cluster/security/rules/mod.ts";
import { CommandError } from "../../../lib/cluster/state/store/mod.ts";
import type { PartTable } from "../../../lib/cluster/state/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const SEEDS = 1_000;
/** Milliseconds between two turns of the world. */
const TURN_MS = 500;
const CLUSTER = "0193f3a0-0000-7000-8000-000000000000";
/** Shared by all crashes: the default reason of an abort is a new error, with a stack trace. */
const CRASH = new DOMException("The voter crashed", "AbortError");

/** Texts that stand for certificates and sealed keys: what counts is who has what. */
function fakeCryptography(random: SeededRandom): Cryptography {
  const hex = (bytes: number) => {
    let digits = "";
    while (digits.length < 2 * bytes) digits += "0123456789abcdef".charAt(16 * random.next());
    return digits;
  };
  const cryptography = {
    randomHex: hex,
    digest: (text: string) => text,
    factsOf: (chain: readonly string[]) => chain.map((key) => ({ key })),
    newAuthority: () => {
      const certificate = hex(32);
      return Promise.resolve({ certificate, privateKey: `private ${certificate}` });
    },
    crossSign: () => Promise.resolve("crossed"),
    seal: (key: string, text: string) => `${key} ${text}`,
    open: (key: string, sealed: string) =>
      sealed.startsWith(`${key} `) ? sealed.slice(key.length + 1) : undefined,
  };
  return cryptography as unknown as Cryptography;
}

/** One voter: what it has in memory is gone when it crashes, what it kept on disk is not. */
class Voter {
  readonly id: NodeId;
  readonly #world: World;
  readonly known = new Map<NodeId, Said>();
  isUp = false;
  disk: readonly string[] = [];
  rotation!: AuthorityRotation;
  keys!: AuthorityKeys;
  sharing!: KeySharing;
  #life = new AbortController();

  constructor(id: NodeId, world: World) {
    this.id = id;
    this.#world = world;
  }

  start(): void {
    const { clock, cryptography } = this.#world;
    this.isUp = true;
    this.#life = new AbortController();
    const { signal } = this.#life;
    const keys = this.keys = new AuthorityKeys(cryptography, this.disk);
    const changed = () => {
      if (!signal.aborted) this.disk = [...keys.all];
    };
    const identity = { cryptography, keys, changed } as unknown as SecuredIdentity;
    const table = this.#table(signal);
    const calls = {
      member: (node: NodeId, body: JsonObject) => this.#world.ask(this, node, body),
    } as unknown as AdmissionCalls;
    const others = () => this.#world.live().filter((node) => node !== this.id);
    this.known.clear();
    const policy = { known: this.known } as unknown as PolicyKeeper;
    const voters = () => this.#world.voters.map(({ id }) => id);
    const live = () => this.#world.live();
    const away = () => voters().filter((id) => !live().includes(id));
    const members = { live, away, nameOf: (id: NodeId) => id, otherVoters: others, voters };
    this.rotation = new AuthorityRotation(clock, identity, table, calls, policy, members);
    this.sharing = new KeySharing(clock, identity, table, calls, others, () => []);
    void this.rotation.run(() => this.#world.leader === this, signal);
    void this.sharing.run(signal);
  }

  crash(): void {
    this.isUp = false;
    this.#life.abort(CRASH);
  }

  /** The table as this voter uses it: only the leader proposes, and it may die in doing so. */
  #table(signal: AbortSignal): PartTable<SecurityTable, SecurityCommand> {
    const world = this.#world;
    const check = () => {
      if (signal.aborted || world.leader !== this) throw new ClusterError("NOT_MASTER", "no");
    };
    return {
      get copy() {
        return world.table;
      },
      read: () => Promise.resolve().then(check).then(() => world.table),
      propose: async (command: SecurityCommand) => {
        await Promise.resolve();
        check();
        const fate = world.chance(0.3) ? world.random.next() : 1;
        if (fate < 0.5) this.crash();
        check();
        const result = world.table.apply(command);
        if (fate < 1) this.crash();
        check();
        if (result instanceof CommandError) throw ClusterError.from(result.error);
        return result;
      },
    } as unknown as PartTable<SecurityTable, SecurityCommand>;
  }
}

/** A few voters with one log, one of whom leads while a majority is up. */
class World {
  readonly random: SeededRandom;
  readonly cryptography: Cryptography;
  readonly clock = new ManualClock();
  readonly table = new SecurityTable();
  readonly voters: readonly Voter[];
  leader: Voter | undefined;
  /** Whether anything may fail now. */
  isRough = false;
  /** Those that are lost for good. */
  lost: readonly Voter[] = [];

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    this.cryptography = fakeCryptography(this.random);
    const count = 3 + 2 * Math.floor(2 * this.random.next());
    this.voters = Array.from({ length: count }, (_, at) => new Voter(`n${at}`, this));
    for (const voter of this.voters) voter.start();
  }

  chance(share: number): boolean {
    return this.isRough && this.random.next() < share;
  }

  live(): NodeId[] {
    return this.voters.filter(({ isUp }) => isUp).map(({ id }) => id);
  }

  /** A call of one voter to another, which may be lost on its way there or back. */
  async ask(from: Voter, node: NodeId, body: JsonObject): Promise<JsonObject | undefined> {
    await Promise.resolve();
    const to = this.voters.find(({ id }) => id === node);
    if (!from.isUp || to?.isUp !== true || this.chance(0.1)) return undefined;
    if (body["op"] === "seal") return { keys: to.sharing.own };
    to.sharing.take(body["keys"] as string[], body["authority"] as AuthorityRecord);
    return this.chance(0.1) ? undefined : {};
  }

  /** For a while, in which somebody may crash or come back, and the others hear and renew. */
  async turn(turnMs: Millis = TURN_MS): Promise<void> {
    for (const voter of this.voters) {
      if (this.lost.includes(voter)) continue;
      if (voter.isUp ? this.chance(0.05) : !this.isRough || this.chance(0.3)) {
        if (voter.isUp) voter.crash();
        else voter.start();
      }
    }
    const up = this.voters.filter(({ isUp }) => isUp);
    if (this.leader?.isUp !== true) {
      const hasMajority = 2 * up.length > this.voters.length;
      this.leader = hasMajority ? up[Math.floor(up.length * this.random.next())] : undefined;
    }
    if (this.leader !== undefined) {
      for (const voter of up) this.#serve(voter, this.leader);
    }
    this.clock.advance(this.clock.time + turnMs);
    await settle();
  }

  /** What each member asks of the master: the policy, and a certificate of who signs now. */
  #serve({ id }: Voter, leader: Voter): void {
    const { signing, revision, issued } = this.table;
    leader.known.set(id, { revision, signer: issued.get(id)?.authority ?? "" });
    if (signing === undefined || issued.get(id)?.authority === signing.pin) return;
    if (leader.keys.open(signing) === undefined) return;
    const notAfter: Millis = this.clock.time + 1_000_000;
    const issue = { node: id, kind: "voter", key: "", notAfter, at: 0, authority: signing.pin };
    issued.set(id, issue as never);
  }
}

/** Lets everything happen that waits for no time. */
async function settle(): Promise<void> {
  const settled = Promise.resolve();
  for (let turn = 0; turn < 60; turn++) await settled;
}

async function play(seed: number): Promise<{ rotations: number; crashes: number }> {
  const world = new World(seed);
  const [founder] = world.voters as [Voter];
  world.leader = founder;
  const first = founder.keys.seal(await world.cryptography.newAuthority("", {} as never));
  founder.disk = founder.keys.all;
  world.table.authorities.push(first);
  let begun = 0;
  let crashes = 0;
  for (let turn = 0; turn < 60; turn++) {
    // Before that all have heard of the first authority.
    world.isRough = turn >= 10;
    const before = world.live().length;
    if (turn >= 10 && world.table.rotation === undefined && world.random.next() < 0.3) {
      world.leader?.rotation.begin(CLUSTER, 0, seed % 2 === 0).then(() => begun++, () => {});
    }
    await world.turn();
    if (world.live().length < before) crashes++;
  }
  world.isRough = false;
  const shuffled = [...world.voters].sort(() => world.random.next() - 0.5);
  world.lost = shuffled.slice(0, (shuffled.length - 1) / 2);
  for (const voter of world.lost) voter.crash();
  // Longer than a step waits for who is silent.
  for (let turn = 0; turn < 40; turn++) await world.turn(ROTATION_PATIENCE_MS / 10);
  const { authorities, rotation, signing } = world.table;
  const up = world.voters.filter(({ isUp }) => isUp);
  const canSign = up.filter(({ keys }) => signing && keys.open(signing) !== undefined);
  assertEquals(
    [authorities.length, rotation, canSign.length],
    [1, undefined, up.length],
    `seed ${seed}`,
  );
  for (const voter of world.voters) voter.crash();
  await settle();
  return { rotations: begun, crashes };
}

Deno.test("whenever the master dies while the authority is replaced, the voters can sign after it", async () => {
  let rotations = 0;
  let crashes = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const played = await play(seed);
    rotations += played.rotations;
    crashes += played.crashes;
  }
  // The seeds have to show something.
  assertEquals([rotations > SEEDS, crashes > SEEDS], [true, true], `${rotations} ${crashes}`);
});
