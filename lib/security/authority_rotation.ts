import {
  type Clock,
  ClusterError,
  type ClusterId,
  type JsonObject,
  type Millis,
  type NodeId,
  sleep,
} from "../core/mod.ts";
import { type AgreedTable, INTERRUPTED_ROTATION_GATE, type MasterLog } from "../state/mod.ts";
import type { AdmissionCalls } from "./admission_calls.ts";
import { newClusterAuthority } from "./certificates.ts";
import { newAdminToken } from "./token_desk.ts";
import type { PolicyKeeper } from "./policy_keeper.ts";
import {
  AUTHORITIES_LED_TO,
  AUTHORITY_LIFE_MS,
  type AuthorityRecord,
  CLOCK_LEEWAY_MS,
  type Rotation,
  ROTATION_LOOK_MS,
  ROTATION_PATIENCE_MS,
  STOLEN_PATIENCE_MS,
  tokenText,
} from "./rules/mod.ts";
import type { SecuredIdentity } from "./secured_identity.ts";
import type { SecurityCommand } from "./security_commands.ts";
import type { SecurityTable } from "./security_table.ts";

/** Whom a change of the authority waits for. */
export interface RotationMembers {
  /** The live members, this node too. */
  live(): readonly NodeId[];
  /** Those that died, and may come back with their certificates. */
  away(): readonly NodeId[];
  /** What people call a member. */
  nameOf(node: NodeId): string;
  /** Those of them, this node not, that can have an authority's key. */
  otherVoters(): readonly NodeId[];
  /** Those whose majority decides, whether they live or not. */
  voters(): readonly NodeId[];
}

/**
 * Replaces the authority of a cluster while that goes on. Each step is one command, so that the
 * next master goes on where the last one was:
 *
 *     announced ──all live members trust both──► switched ──all are certified by the new──► done
 *         └ the old one signs                        └ the new one signs
 *
 * Members that are away are waited for before the old one ceases to be valid, unless its key is in
 * wrong hands. A member that stays away for longer needs a token to come back.
 */
export class AuthorityRotation {
  readonly #clock: Clock;
  readonly #identity: SecuredIdentity;
  readonly #table: AgreedTable<SecurityTable, SecurityCommand>;
  readonly #calls: AdmissionCalls;
  readonly #policy: PolicyKeeper;
  readonly #members: RotationMembers;
  readonly #log: Pick<MasterLog, "enable" | "checkKnown"> | undefined;
  /** Announcements in flight. A step proposed behind one would advance the wrong rotation. */
  #announcing = 0;

  /** Goes on with what is under way, once this node leads. */
  constructor(
    clock: Clock,
    identity: SecuredIdentity,
    table: AgreedTable<SecurityTable, SecurityCommand>,
    calls: AdmissionCalls,
    policy: PolicyKeeper,
    members: RotationMembers,
    log?: Pick<MasterLog, "enable" | "checkKnown">,
  ) {
    this.#log = log;
    this.#clock = clock;
    this.#identity = identity;
    this.#table = table;
    this.#calls = calls;
    this.#policy = policy;
    this.#members = members;
  }

  /**
   * Makes a new authority, gives the voters its key, and announces it.
   *
   * @param overMs over how long members get their new certificates.
   * @param isStolen whether the present one's key is in wrong hands: nothing leads from it to the
   * new one, and the answer has the only token that still counts in the end.
   * @throws {ClusterError} `NO_QUORUM` when no majority of the voters has taken the key, and
   * `BAD_REQUEST` during another rotation, unless `isStolen` interrupts a normal one.
   */
  async begin(cluster: ClusterId, overMs: Millis, isStolen: boolean): Promise<JsonObject> {
    const { cryptography, keys } = this.#identity;
    if (isStolen) await this.#stopWaitingForAbsent();
    const table = await this.#table.read();
    const interrupts = table.rotation !== undefined;
    if (interrupts && (!isStolen || table.rotation?.admin !== undefined)) {
      throw new ClusterError("BAD_REQUEST", "The CA is already being rotated: see muster ca");
    }
    if (interrupts) this.#log?.checkKnown(INTERRUPTED_ROTATION_GATE);
    const now = this.#now();
    const number = table.authorities.length + table.revision;
    const next = await newClusterAuthority(cryptography, cluster, number, now);
    const sealed = keys.seal(next);
    const record = isStolen ? sealed : await this.#withBridge(table, sealed, next.certificate, now);
    const key = keys.keyOf(record) as string;
    const others = this.#members.otherVoters();
    const offer = { op: "take-seal", keys: [key], authority: record as unknown as JsonObject };
    const taken = await Promise.all(others.map(async (node) => {
      return await this.#calls.member(node, offer) === undefined ? [] : [node];
    }));
    const lacking = new Set(this.#members.voters()).difference(new Set(taken.flat()));
    // Whatever majority is left, one of it has to be able to sign; this node, the leader, is.
    if (2 * (lacking.size - 1) > this.#members.voters().length) {
      throw new ClusterError("NO_QUORUM", "No majority of the voters has accepted the new key");
    }
    if (interrupts) await this.#log?.enable(INTERRUPTED_ROTATION_GATE);
    this.#identity.changed();
    const at = this.#now();
    const announced = { type: "security-announce", authority: record, overMs, at } as const;
    if (!isStolen) {
      await this.#table.propose(announced);
      return this.view();
    }
    const admin = newAdminToken(
      cryptography,
      record.pin,
      "created by ca --rotate --stolen",
      at,
    );
    this.#announcing++;
    await this.#table.propose({
      ...announced,
      admin: admin.record,
      ...interrupts && { interrupts },
    })
      .finally(() => this.#announcing--);
    return { ...this.view(), admin: tokenText(admin.token) };
  }

  /** Takes the next step whenever its time has come, while this node leads. */
  async run(isLeader: () => boolean, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const { rotation } = this.#table.copy;
      if (
        isLeader() && this.#announcing === 0 && rotation !== undefined && this.#isOver(rotation)
      ) {
        const from = rotation.step;
        await this.#table.propose({ type: "security-advance", from, at: this.#now() })
          .catch(() => {});
      }
      await sleep(this.#clock, ROTATION_LOOK_MS, signal);
    }
  }

  /** Which authorities there are, how far a change has come, and who is waited for. */
  view(): JsonObject {
    const { authorities, rotation, signing } = this.#table.copy;
    return {
      authorities: authorities.map(({ pin, certificate }) => ({
        pin,
        signs: pin === signing?.pin,
        certificate,
      })),
      step: rotation?.step ?? null,
      awaited: this.#awaited().map((node) => this.#members.nameOf(node)),
    };
  }

  /** Completes a normal rotation that only absent members delay. They would block the gate. */
  async #stopWaitingForAbsent(): Promise<void> {
    const { rotation } = await this.#table.read();
    if (rotation?.step !== "switched" || rotation.admin !== undefined) return;
    const live = new Set(this.#members.live());
    if (this.#awaited().some((node) => live.has(node))) return;
    await this.#table.propose({ type: "security-advance", from: "switched", at: this.#now() });
  }

  /** Members that have not done what the present step is about. */
  #awaited(): readonly NodeId[] {
    const { rotation, signing, issued } = this.#table.copy;
    if (rotation === undefined) return [];
    const live = this.#members.live();
    if (rotation.step === "announced") {
      return live.filter((node) =>
        (this.#policy.known.get(node)?.revision ?? 0) < rotation.revision
      );
    }
    // One that was issued may not have arrived: what a member shows is what counts.
    const lacking = live.filter((node) => this.#policy.known.get(node)?.signer !== signing?.pin);
    const away = rotation.admin === undefined ? this.#members.away() : [];
    return [...lacking, ...away.filter((node) => issued.get(node)?.authority !== signing?.pin)];
  }

  #isOver({ since, step, overMs, admin }: Rotation): boolean {
    const usualMs = admin === undefined ? ROTATION_PATIENCE_MS : STOLEN_PATIENCE_MS;
    const patienceMs = usualMs + (step === "switched" ? overMs : 0);
    return this.#awaited().length === 0 || this.#now() - since > patienceMs;
  }

  /** The old authority certifies the new one, where anybody has its key yet. */
  async #withBridge(
    { signing }: SecurityTable,
    record: AuthorityRecord,
    certificate: string,
    now: Millis,
  ): Promise<AuthorityRecord> {
    const { cryptography, keys } = this.#identity;
    const older = signing === undefined ? undefined : keys.open(signing);
    if (older === undefined) return record;
    const times = { notBefore: now - CLOCK_LEEWAY_MS, notAfter: now + AUTHORITY_LIFE_MS };
    const newer = { certificate, privateKey: "" };
    const crossed = await cryptography.crossSign(older, newer, times);
    const former = signing?.bridge ?? [older.certificate];
    return { ...record, bridge: [crossed, ...former].slice(0, AUTHORITIES_LED_TO + 1) };
  }

  #now(): Millis {
    return Math.floor(this.#clock.wallTime() / 1_000) * 1_000;
  }
}
