import {
  type Clock,
  ClusterError,
  type ClusterId,
  type Millis,
  type NodeId,
  sleep,
} from "../../base/core/mod.ts";
import type { AgreedTable } from "../state/mod.ts";
import type { AdmissionCalls } from "./admission_calls.ts";
import { newClusterAuthority } from "./certificates.ts";
import { offerKey } from "./key_sharing.ts";
import { newAdminToken } from "./token_admin.ts";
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
import type { AuthorityView } from "./rules/operations/mod.ts";

/** The members that a CA rotation waits for. */
export interface RotationMembers {
  /** The live members, including this node. */
  live(): readonly NodeId[];
  /** Absent members that may return with their certificates. */
  away(): readonly NodeId[];
  /** A member's name. */
  nameOf(node: NodeId): string;
  /** The other live members that may hold CA keys. */
  otherVoters(): readonly NodeId[];
  /** The current voters, live or not. */
  voters(): readonly NodeId[];
}

/**
 * Rotates the CA of a running cluster. Each step is one command, so a new master can resume.
 *
 *     announced ──all live members trust both──► switched ──all have new certificates──► done
 *         └ the old CA signs                         └ the new CA signs
 *
 * Absent members are waited for, unless the old key is compromised. A member that stays away beyond
 * the timeout needs a token to return.
 */
export class AuthorityRotation {
  readonly #clock: Clock;
  readonly #identity: SecuredIdentity;
  readonly #table: AgreedTable<SecurityTable, SecurityCommand>;
  readonly #calls: AdmissionCalls;
  readonly #policy: PolicyKeeper;
  readonly #members: RotationMembers;
  /** Announcements in flight. A step proposed behind one would advance the wrong rotation. */
  #announcing = 0;

  constructor(
    clock: Clock,
    identity: SecuredIdentity,
    table: AgreedTable<SecurityTable, SecurityCommand>,
    calls: AdmissionCalls,
    policy: PolicyKeeper,
    members: RotationMembers,
  ) {
    this.#clock = clock;
    this.#identity = identity;
    this.#table = table;
    this.#calls = calls;
    this.#policy = policy;
    this.#members = members;
  }

  /**
   * Creates a new CA, gives the voters its key, and announces it.
   *
   * @param overMs the period over which members renew their certificates.
   * @param isStolen the old key is compromised: the new CA is not cross-signed, and the reply has
   * the only token that survives.
   * @throws {ClusterError} `NO_QUORUM` if too few voters took the key; `BAD_REQUEST` during another
   * rotation, unless `isStolen` interrupts a normal one.
   */
  async begin(cluster: ClusterId, overMs: Millis, isStolen: boolean): Promise<AuthorityView> {
    const { cryptography, keys } = this.#identity;
    if (isStolen) await this.#stopWaitingForAbsent();
    const table = await this.#table.read();
    const interrupts = table.rotation !== undefined;
    if (interrupts && (!isStolen || table.rotation?.admin !== undefined)) {
      throw new ClusterError("BAD_REQUEST", "The CA is already being rotated: see muster ca");
    }
    const now = this.#now();
    const number = table.authorities.length + table.revision;
    const next = await newClusterAuthority(cryptography, cluster, number, now);
    const sealed = keys.seal(next);
    const record = isStolen ? sealed : await this.#withBridge(table, sealed, next.certificate, now);
    const key = keys.keyOf(record) as string;
    const taken = await offerKey(this.#calls, this.#members.otherVoters(), key, record);
    const lacking = new Set(this.#members.voters()).difference(new Set(taken));
    // Every majority must include a voter that can sign. This node, the leader, has the key.
    if (2 * (lacking.size - 1) > this.#members.voters().length) {
      throw new ClusterError("NO_QUORUM", "No majority of the voters has accepted the new key");
    }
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

  /** Advances the rotation when a step is complete, while this node leads. */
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

  /** The CAs, the current step, and the members that it waits for. */
  view(): AuthorityView {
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

  /** Completes a normal rotation that only absent members delay. */
  async #stopWaitingForAbsent(): Promise<void> {
    const { rotation } = await this.#table.read();
    if (rotation?.step !== "switched" || rotation.admin !== undefined) return;
    const live = new Set(this.#members.live());
    if (this.#awaited().some((node) => live.has(node))) return;
    await this.#table.propose({ type: "security-advance", from: "switched", at: this.#now() });
  }

  /** Members that have not completed the current step. */
  #awaited(): readonly NodeId[] {
    const { rotation, signing, issued } = this.#table.copy;
    if (rotation === undefined) return [];
    const live = this.#members.live();
    if (rotation.step === "announced") {
      return live.filter((node) =>
        (this.#policy.known.get(node)?.revision ?? 0) < rotation.revision
      );
    }
    // An issued certificate may not have arrived, so go by what live members report.
    const lacking = live.filter((node) => this.#policy.known.get(node)?.signer !== signing?.pin);
    const away = rotation.admin === undefined ? this.#members.away() : [];
    return [...lacking, ...away.filter((node) => issued.get(node)?.authority !== signing?.pin)];
  }

  #isOver({ since, step, overMs, admin }: Rotation): boolean {
    const usualMs = admin === undefined ? ROTATION_PATIENCE_MS : STOLEN_PATIENCE_MS;
    const patienceMs = usualMs + (step === "switched" ? overMs : 0);
    return this.#awaited().length === 0 || this.#now() - since > patienceMs;
  }

  /** Cross-signs the new CA with the old one, if this node has the old key. */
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
