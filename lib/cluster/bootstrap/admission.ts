import {
  CLUSTER_VERSION,
  ClusterError,
  composedName,
  INCARNATION_JUMP,
  isAddress,
  isInteger,
  isJsonObject,
  isMetadataInBounds,
  isNonEmptyString,
  isReservedName,
  type JsonObject,
  type Message,
  METADATA_BYTES,
  NAME_CHARACTERS,
  type NodeId,
  type Ports,
  releaseOfVersion,
  versionIn,
} from "../../base/core/mod.ts";
import {
  isLive,
  isObserver,
  type MemberRecord,
  type Membership,
  wasHereBefore,
} from "../membership/swim/mod.ts";
import { errorMessage, numberOf } from "../../base/wire/mod.ts";
import { type AddressCheck, whoListens } from "./address_check.ts";
import type { BootstrapParts } from "./bootstrap_plan.ts";
import { type Leadership, leadershipData } from "../consensus/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { Connection } from "../../base/transport/mod.ts";

/** A connection's pending join. Only one is allowed, because validating it may need a dial. */
class JoinRequest {
  isJudged = false;
}

/** Accepts or refuses join requests. */
export class Admission {
  readonly #voterRefusal: () => string | undefined;
  readonly #version: BootstrapParts["version"];
  readonly #context: NodeContext;
  readonly #membership: MembershipService;
  readonly #consensus: Leadership;
  readonly #addressCheck: AddressCheck;

  /** Creates the handler. `addressCheck` dials back each admitted node. */
  constructor(
    context: NodeContext,
    membership: MembershipService,
    consensus: Leadership,
    addressCheck: AddressCheck,
    voterRefusal: () => string | undefined,
    version: BootstrapParts["version"],
  ) {
    this.#version = version;
    this.#voterRefusal = voterRefusal;
    this.#context = context;
    this.#membership = membership;
    this.#consensus = consensus;
    this.#addressCheck = addressCheck;
  }

  /** Answers a join request. */
  async admit(connection: Connection, message: Message): Promise<void> {
    const from = connection.member;
    const request = connection.slot(JoinRequest);
    if (request.isJudged) {
      const reason = "Only one join request at a time is allowed per connection";
      connection.send(errorMessage(new ClusterError("OVERLOADED", reason), numberOf(message)));
      return;
    }
    request.isJudged = true;
    try {
      const context = this.#context;
      const membership = this.#membership;
      const { machine } = membership;
      const member = await validateJoin(context.ports, machine, from, message["member"]);
      const voterRefusal = this.#voterRefusal();
      if (voterRefusal !== undefined && !isObserver(member)) {
        throw new ClusterError("FORBIDDEN", voterRefusal);
      }
      this.#checkVoters(from);
      if (versionIn(member.tags) < CLUSTER_VERSION) await this.#checkVersion(member);
      // Check again: another node may have taken the name during validation.
      const again = machine.admission(member, true);
      if (!again.ok) throw new ClusterError(again.code, again.message);
      if (context.phase !== "member") {
        throw new ClusterError("SHUTTING_DOWN", `${context.self.name} leaves`);
      }
      connection.send({
        type: "joined",
        ...numberOf(message),
        cluster: membership.cluster,
        ...leadershipData(this.#consensus.view),
        masterAlive: this.#consensus.leader !== undefined || this.#consensus.hasRaftLeader === true,
        ...this.#consensus.logEnd,
        ...membership.joinAnswer(),
      });
      membership.step({ type: "admit", member });
      void this.#addressCheck.check(from, member.address);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      connection.send(errorMessage(error, numberOf(message)));
      connection.close(error.message);
    } finally {
      request.isJudged = false;
    }
  }

  /** This member may have no copy of the state, so it asks the master if there is one. */
  async #checkVersion({ name, tags }: MemberRecord): Promise<void> {
    const report = this.#consensus.leader === undefined
      ? undefined
      : await this.#version.read().catch(() => undefined);
    checkNewEnough(name, versionIn(tags), report?.current ?? this.#version.known);
  }

  /**
   * Refuses a join if only observers are left and there is no master. They can never elect one, so
   * a first node that restarted without its data would be stuck with them instead of creating a new
   * cluster. A voter is always readmitted.
   *
   * @throws {ClusterError} `NO_QUORUM`.
   */
  #checkVoters(node: NodeId): void {
    const { leader, view: { voters } } = this.#consensus;
    if (leader !== undefined || voters.includes(node)) return;
    const living = this.#membership.members().filter(({ state }) => isLive(state));
    if (!living.every(isObserver)) return;
    const who = "the remaining members cannot vote, and there is no master";
    const reason = `${this.#context.self.name} cannot accept new members: ${who}`;
    // Not retryable, so that the joining node is free to create a new cluster.
    throw new ClusterError("NO_QUORUM", reason, { retryable: false });
  }
}

/** Throws `NEWER_CLUSTER` for a node whose release is behind the cluster version. */
export function checkNewEnough(name: string, version: number, clusterVersion: number): void {
  if (version >= clusterVersion) return;
  const needed = releaseOfVersion(clusterVersion);
  throw new ClusterError(
    "NEWER_CLUSTER",
    `${name} runs Muster ${releaseOfVersion(version)}, and the cluster has been upgraded to ` +
      `${needed}: start it with that version`,
    { details: { version: needed } },
  );
}

/**
 * Validates a join request and returns the record to admit. If another member has the address,
 * dials it: if the joining node answers there, the other member is gone and is replaced.
 *
 * @param from the id in the joining node's hello.
 * @throws {ClusterError} `NAME_TAKEN`, `ADDRESS_TAKEN`, `REMOVED` or `BAD_MESSAGE`.
 */
export async function validateJoin(
  ports: Ports,
  membership: Membership,
  from: NodeId,
  asked: unknown,
): Promise<MemberRecord> {
  const record = parseJoin(from, asked);
  let verdict = membership.admission(record);
  if (!verdict.ok && verdict.code === "ADDRESS_TAKEN") {
    const { node } = await whoListens(ports, record.address);
    if (node === from) verdict = membership.admission(record, true);
  }
  if (verdict.ok) return record;
  // A suspect holder may soon be declared dead, so the joining node should retry.
  throw new ClusterError(verdict.code, verdict.message, {
    retryable: verdict.holder?.state === "suspect",
  });
}

function parseJoin(from: NodeId, asked: unknown): MemberRecord {
  const given: JsonObject = isJsonObject(asked) ? asked : {};
  const { id, name, address, tags, services, incarnation } = given;
  if (id !== from) throw bad('"member.id" must match the id in the hello');
  if (!isNonEmptyString(name, NAME_CHARACTERS)) {
    throw bad(`"member.name" must be 1 to ${NAME_CHARACTERS} characters`);
  }
  if (isReservedName(name)) throw bad('"member.name": "master" is reserved for the current leader');
  if (!isAddress(address)) throw bad('"member.address" must be HOST:PORT');
  if (!isJsonObject(tags) || Object.values(tags).some((value) => typeof value !== "string")) {
    throw bad('"member.tags" must be an object of strings');
  }
  if (!Array.isArray(services) || services.some((service) => typeof service !== "string")) {
    throw bad('"member.services" must be an array of names');
  }
  if (!isMetadataInBounds(tags as Record<string, string>, services)) {
    throw bad(`Tags and services are over ${METADATA_BYTES} bytes`);
  }
  const first = isInteger(incarnation, 1, INCARNATION_JUMP) ? incarnation : 1;
  return {
    id: from,
    name: composedName(name),
    address,
    incarnation: first,
    state: "alive",
    tags: tags as Record<string, string>,
    services: services as string[],
    ...(wasHereBefore(first) ? { returned: true } : {}),
  };
}

function bad(message: string): ClusterError {
  return new ClusterError("BAD_MESSAGE", message);
}
