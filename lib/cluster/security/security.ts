import {
  ClusterError,
  type ClusterId,
  isInteger,
  type JsonObject,
  type NodeId,
  parseAddress,
  sleep,
} from "../../base/core/mod.ts";
import { keepsNothing, type Leadership } from "../consensus/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import { isLive, isObserver, type Member } from "../membership/swim/mod.ts";
import type {
  AccessPolicy,
  Messages,
  NodeContext,
  Part,
  SystemServices,
} from "../../base/part/mod.ts";
import type { MemberCalls, ServedCall } from "../../base/rpc/mod.ts";
import type { AgreedTable, SharedState } from "../state/mod.ts";
import type { Connections } from "../../base/transport/mod.ts";
import {
  ADMISSION,
  AdmissionCalls,
  AUTHORITY,
  type MemberRequest,
  type VoterReply,
  type VoterRequest,
} from "./admission_calls.ts";
import { AuthorityRotation, type RotationMembers } from "./authority_rotation.ts";
import { CertificateIssuer } from "./certificate_issuer.ts";
import { AdmissionRequests } from "./admission_requests.ts";
import { ClientSessions, type KnownToken } from "./client_sessions.ts";
import type { FoundedSecurity } from "./found_security.ts";
import { KeySharing } from "./key_sharing.ts";
import { LeaseReview } from "./lease_review.ts";
import { type Policy, withEarlierRemovals } from "./policy.ts";
import { PolicyKeeper, removeMember, skewText } from "./policy_keeper.ts";
import { ProgramTokens } from "./program_tokens.ts";
import { Renewal, securityMetrics } from "./renewal.ts";
import { selfIssued } from "./returning_member.ts";
import type { SecuredIdentity } from "./secured_identity.ts";
import { kindOf, LEADERLESS_LOOKUP_MS, REFERRED_VOTERS, SEAL_RETRY_MS } from "./rules/mod.ts";
import { WrongTokens } from "./wrong_tokens.ts";
import type { SecurityCommand } from "./security_commands.ts";
import { SECURITY_TABLE, type SecurityTable } from "./security_table.ts";
import { type SealedData, VoterKeys } from "./voter_keys.ts";
import { TokenBook } from "./token_book.ts";
import { TokenAdmin } from "./token_admin.ts";
import { SECURITY, type SecurityRequest } from "./rules/operations/mod.ts";

/** What to do once the node is a member. */
export interface SecurityStart {
  /** Called when the cluster that this node founds has its authority and tokens. Awaited. */
  readonly founded?: ((first: FoundedSecurity) => unknown) | undefined;
  /** Whether this is a forced new cluster, whose lost voters must be revoked. Default: false. */
  readonly isForced?: boolean | undefined;
}

/** The parts that security depends on. */
export interface SecurityParts {
  /** Membership and failure detection. */
  readonly membership: MembershipService;
  /** Leader election and replication. */
  readonly consensus: Leadership;
  /** The shared state. */
  readonly state: SharedState;
  /** All open connections. */
  readonly connections: Connections;
  /** Calls to and from specific members. */
  readonly rpc: { readonly client: MemberCalls };
}

/** The security part of a member of a secured cluster. */
export class Security implements Part {
  readonly name = "security";
  /** The messages of machines without a valid certificate. */
  readonly messages: Messages;
  readonly services: SystemServices = {
    ...ADMISSION.offer((request, { from }: ServedCall) => this.#serve(request, String(from))),
    ...AUTHORITY.offer((request, { from }: ServedCall) => this.#serveVoter(request, String(from))),
    ...SECURITY.offer((request, call: ServedCall) => this.#relay(request, call)),
  };
  /** Decides from the certificates, tokens and roles that the cluster has committed. */
  readonly access: AccessPolicy;
  /** Seal keys for other parts. */
  readonly voterKeys: VoterKeys;
  readonly #context: NodeContext;
  readonly #identity: SecuredIdentity;
  readonly #below: SecurityParts;
  readonly #table: AgreedTable<SecurityTable, SecurityCommand>;
  readonly #calls: AdmissionCalls;
  readonly #issuer: CertificateIssuer;
  readonly #tokens: TokenAdmin;
  readonly #wrong: WrongTokens;
  readonly #book: TokenBook;
  readonly #clients: ClientSessions;
  readonly #leases: LeaseReview;
  readonly #keys: KeySharing;
  readonly #policy: PolicyKeeper;
  readonly #renewal: Renewal;
  readonly #members: RotationMembers;
  readonly #rotation: AuthorityRotation;
  readonly #over = new AbortController();
  readonly #sealed: SealedData;
  readonly #start: SecurityStart;

  /** Does nothing before the node is a member. */
  constructor(
    context: NodeContext,
    identity: SecuredIdentity,
    below: SecurityParts,
    sealed: SealedData,
    start: SecurityStart = {},
  ) {
    const { ports, ports: { clock }, events } = context;
    const { membership, consensus, state, rpc } = below;
    const { cryptography, keys } = identity;
    const wallTime = () => this.#wallTime();
    const table = state.table<SecurityTable, SecurityCommand>(SECURITY_TABLE);
    const calls = new AdmissionCalls(state.leaderCalls, rpc.client, this.#over.signal);
    this.#context = context;
    this.#identity = identity;
    this.#below = below;
    this.#sealed = sealed;
    this.#start = start;
    this.#table = table;
    this.#calls = calls;
    const warnOf = (code: string) => (message: string) =>
      events.emit({ event: "warning", code, message });
    this.#wrong = new WrongTokens(clock, warnOf("TOKEN_INVALID"));
    this.messages = new AdmissionRequests(calls, this.#wrong, (id) => this.#votersFor(id)).messages;
    const warnTaken = warnOf("IDENTITY_TAKEN");
    const removed = () => identity.guard.removed;
    this.#issuer = new CertificateIssuer(clock, cryptography, keys, table, warnTaken, removed);
    this.#tokens = new TokenAdmin(cryptography, table, wallTime);
    this.#book = new TokenBook(table, wallTime);
    this.#leases = new LeaseReview(clock, state, this.#book);
    const lookup = (ids: readonly string[]) => this.#lookup(ids);
    this.#clients = new ClientSessions(clock, cryptography, lookup, this.#wrong);
    const others = () => this.#otherVoters();
    this.#keys = new KeySharing(clock, identity, table, calls, others, () => sealed.keysInUse());
    const changed = (policy: Policy) => this.#heed(policy);
    const skewed = (aheadMs: number) => warnOf("CLOCK_SKEW")(skewText(aheadMs));
    const signer = () => identity.signer;
    this.#policy = new PolicyKeeper(clock, table, calls, consensus, changed, skewed, signer);
    this.#renewal = new Renewal(ports, identity, calls, warnOf("CERTIFICATE_EXPIRED"));
    this.#renewal.onRenewed.subscribe(() => this.#policy.tell());
    const idsOf = (isMeant: (member: Member) => boolean) =>
      membership.members().filter(isMeant).map(({ id }) => id);
    this.#members = {
      live: () => idsOf((member) => isLive(member.state)),
      // A node without a data directory returns with a new id.
      away: () =>
        idsOf(({ id, state, tags }) => {
          const isStopped = state === "left" && consensus.view.voters.includes(id);
          return (state === "dead" || isStopped) && !keepsNothing(tags);
        }),
      nameOf: (node) => membership.member(node)?.name ?? node,
      otherVoters: () => this.#otherVoters(),
      voters: () => consensus.view.voters,
    };
    const present = () => idsOf(({ state }) => state !== "left");
    this.voterKeys = new VoterKeys(identity, table, calls, {
      ...this.#members,
      present,
    });
    const members = this.#members;
    this.#rotation = new AuthorityRotation(clock, identity, table, calls, this.#policy, members);
    const programs = new ProgramTokens(identity);
    this.#renewal.onRenewed.subscribe(() => programs.renewed());
    this.access = {
      isSecured: true,
      allows: (principal, need) =>
        programs.allows(principal, need) || this.#book.allows(principal, need),
      mintToken: (...wanted) => programs.mint(...wanted),
      authenticate: async (token, link) =>
        programs.begin(token, link) ?? await this.#clients.begin(token, link),
      checkToken: async (text) => programs.check(text) ?? await this.#clients.check(text),
      isRemoved: (node) => identity.guard.removed.has(node),
      wasLetIn: (node) => this.#wasLetIn(node),
      mayVote: (node) => this.#mayVote(node),
    };
    membership.onChange.subscribe(() => this.#noteHosts());
  }

  /** Starts the background tasks, and initializes security in a new cluster. */
  joined(): void {
    const { signal } = this.#over;
    this.#noteHosts();
    const { founding } = this.#identity;
    if (founding !== undefined) void this.#asLeader(() => this.#found(founding));
    if (this.#start.isForced === true) void this.#asLeader(() => this.#removeLost());
    if (this.#identity.kind === "voter") void this.#keys.run(signal);
    void this.#policy.run(signal);
    void this.#renewal.run(signal);
    const isLeader = () => this.#below.consensus.leader === this.#context.id;
    void this.#rotation.run(isLeader, signal);
    void this.#leases.run(isLeader, signal);
  }

  /** Revokes the certificates and tokens of a member that an operator removes. */
  async removing(node: NodeId, principal?: string): Promise<JsonObject> {
    return await this.#calls.leader({ op: "remove", node, principal: principal ?? null });
  }

  /** A node that may be the last one able to sign gives the keys to the others before it leaves. */
  async drain(): Promise<void> {
    await this.#keys.give();
  }

  stop(): void {
    this.#clients.stop();
    this.#wrong.stop();
    this.#over.abort();
    this.#policy.stop();
  }

  status(): JsonObject {
    const { kind, current, cryptography } = this.#identity;
    const { tokens, removed, authorities } = this.#table.copy;
    const [own] = cryptography.factsOf(current.chain);
    return {
      kind,
      certificateEndsAt: own === undefined ? null : new Date(own.notAfter).toISOString(),
      authorities: authorities.length,
      canSign: this.#keys.isComplete,
      policy: this.#policy.revision,
      tokens: tokens.size,
      removed: removed.size,
      ...this.#wrong.status(),
    };
  }

  metrics(): ReturnType<NonNullable<Part["metrics"]>> {
    return securityMetrics(this.#identity, this.#policy);
  }

  /** Applies a newer policy, also to open connections. */
  #heed({ removed, trust, signing }: Policy): void {
    const { guard, current } = this.#identity;
    const { membership, connections } = this.#below;
    const before = guard.removed;
    guard.removed = new Set(withEarlierRemovals(before, removed));
    if ([...guard.removed].join() !== [...before].join()) this.#identity.changed();
    if (trust.join() !== current.trust.join()) this.#identity.replace({ ...current, trust });
    if (this.#identity.kind === "voter") this.#keepAuthorities();
    if (this.#identity.signer !== signing.pin) {
      this.#renewal.renewWithin(signing.pin, signing.overMs, this.#wallTime());
    }
    if (guard.removed.has(this.#context.id)) {
      const reason = "An operator removed this node from the cluster";
      return this.#context.fail(new ClusterError("REMOVED", reason));
    }
    for (const node of removed) {
      if (membership.member(node) !== undefined) membership.step({ type: "remove", node });
    }
    const { counting } = this.#identity;
    for (const connection of connections.open) {
      const { standing } = connection.link;
      if (standing === undefined || !("identity" in standing)) continue;
      const { id, authority } = standing.identity;
      if (guard.removed.has(id)) connection.close("that member was removed from the cluster");
      else if (!counting.has(authority)) connection.close("its certificate is no longer valid");
    }
  }

  /**
   * Stores the CAs, so that this voter can sign for itself after long downtime, and reports its
   * certificate if the table has another.
   */
  #keepAuthorities(): void {
    const { id } = this.#context;
    const { authorities, issued } = this.#table.copy;
    // Saving blocks until the disk has synced, and most policies change no CA.
    const isKept = JSON.stringify(authorities) === JSON.stringify(this.#identity.authorities);
    this.#identity.authorities = [...authorities];
    if (!isKept) this.#identity.changed();
    const [own] = this.#identity.cryptography.factsOf(this.#identity.current.chain);
    const known = issued.get(id);
    if (own === undefined || known === undefined || known.key === own.key) return;
    const { chain } = this.#identity.current;
    void this.#calls.leader({ op: "self-issued", chain: [...chain] }).catch(() => {});
  }

  /** Looks up client tokens locally, or on the master if this node has no current replica. */
  async #lookup(ids: readonly string[]): Promise<ReadonlyMap<string, KnownToken>> {
    const { hasCopyHere, leader, mayLag } = this.#below.consensus;
    // A copy without an authority has not been loaded yet, and would deny every token.
    const isKnownHere = hasCopyHere && !mayLag && this.#table.copy.authorities.length > 0;
    const timeoutMs = leader === undefined ? LEADERLESS_LOOKUP_MS : undefined;
    const found = isKnownHere
      ? this.#book.known(ids)
      : (await this.#calls.leader({ op: "known-tokens", ids: [...ids] }, timeoutMs)).known;
    return new Map(found.map((known) => [known.record.id, known]));
  }

  /** Where the holder of an admin token may present it. The ID is no secret, but hard to guess. */
  async #votersFor(token: unknown): Promise<string[]> {
    const isAdmin = typeof token === "string" && kindOf(token) === "admin";
    if (!isAdmin || !(await this.#lookup([token])).has(token)) {
      throw new ClusterError("TOKEN_INVALID", "That token is unknown, or was revoked");
    }
    // With the etcd backend nobody votes, but the same machines are trusted.
    const { membership, consensus: { view: { voters } } } = this.#below;
    return membership.members()
      .filter((member) => isLive(member.state) && !isObserver(member))
      .sort((a, b) => Number(voters.includes(b.id)) - Number(voters.includes(a.id)))
      .slice(0, REFERRED_VOTERS).map(({ address }) => address);
  }

  /** Updates the hosts for which handshake slots are reserved. */
  #noteHosts(): void {
    const live = this.#below.membership.members().filter(({ state }) => isLive(state));
    this.#identity.guard.memberHosts = new Set(
      live.map(({ address }) => parseAddress(address).host),
    );
  }

  /**
   * Whether a member was admitted as a voter. This uses the committed record, never a link's
   * certificate, because every node that receives the log also gets the token hashes.
   */
  #mayVote(node: NodeId): boolean {
    const { authorities, issued } = this.#table.copy;
    return authorities.length === 0 || issued.get(node)?.kind === "voter";
  }

  /** Only replicas know who was admitted; other members trust the gossip. */
  #wasLetIn(node: NodeId): boolean {
    const { authorities, issued } = this.#table.copy;
    return !this.#below.consensus.hasCopyHere || authorities.length === 0 || issued.has(node);
  }

  #otherVoters(): NodeId[] {
    const { issued } = this.#table.copy;
    return this.#below.membership.members().filter(({ id, state }) =>
      id !== this.#context.id && isLive(state) && issued.get(id)?.kind === "voter"
    ).map(({ id }) => id);
  }

  /** Retries `act` until it succeeds, which needs this node to lead. */
  async #asLeader(act: () => Promise<void>): Promise<void> {
    while (!this.#over.signal.aborted) {
      try {
        return await act();
      } catch {
        await sleep(this.#context.ports.clock, SEAL_RETRY_MS, this.#over.signal);
      }
    }
  }

  /** Initializes the security table. It resumes after a crash. */
  async #found(founding: FoundedSecurity): Promise<void> {
    const { authorities: [first], tokens } = await this.#table.read();
    if (first === undefined) await this.#table.propose({ ...founding.command, anyAction: true });
    // Stored tokens may have been revoked since, or their CA replaced.
    const { pin, id } = founding.admin;
    if (first === undefined || (first.pin === pin && tokens.has(id))) {
      await this.#start.founded?.(founding);
    }
    if (this.#over.signal.aborted) return;
    this.#identity.founding = undefined;
    this.#identity.changed();
  }

  /** Revokes the other voters after a forced new cluster. */
  async #removeLost(): Promise<void> {
    const { issued } = await this.#table.read();
    for (const { node, kind } of [...issued.values()]) {
      if (kind !== "voter" || node === this.#context.id) continue;
      await this.#table.propose({ type: "security-remove", node, at: this.#wallTime() });
    }
  }

  /** Passes an admin's request to the master. A `principal` that the client sent is replaced. */
  #relay(request: SecurityRequest, { principal }: ServedCall) {
    const relayed = { ...request, principal: principal ?? null };
    return this.#calls.leader(relayed);
  }

  async #serve(request: MemberRequest, from: NodeId) {
    const cluster = this.#below.membership.cluster as ClusterId;
    switch (request.op) {
      case "admit":
        return await this.#issuer.admit(cluster, request);
      case "renew":
        return await this.#issuer.renew(cluster, request, from);
      case "policy": {
        const policy = await this.#policy.answer(from, request);
        const removed = withEarlierRemovals(this.#identity.guard.removed, policy.removed);
        return { ...policy, removed };
      }
      case "known-tokens":
        return { known: this.#book.known(request.ids) };
    }
  }

  async #serveVoter(request: VoterRequest, from: NodeId): Promise<VoterReply> {
    // Anyone who once had the CA key can forge a voter's certificate, so check the record.
    if (!this.#mayVote(from)) {
      throw new ClusterError("FORBIDDEN", "That member did not join with a voter token");
    }
    switch (request.op) {
      case "seal":
        return { keys: this.voterKeys.isCompromised ? [] : this.#keys.own };
      case "take-seal":
        this.#keys.take(request.keys, request.authority);
        return {};
      case "ca-status":
        return this.#rotation.view();
      case "ca-rotate": {
        const { overMs, isStolen = false, principal = null } = request;
        const cluster = this.#below.membership.cluster as ClusterId;
        const begun = await this.#rotation.begin(cluster, isInteger(overMs) ? overMs : 0, isStolen);
        if (isStolen) return { ...begun, ...this.#sealed.exposed() };
        return { ...begun, ...await this.#tokens.revokeOnHosts(principal) };
      }
      case "remove": {
        const { node, principal = null } = request;
        // The tokens go first, because the removal deletes the record that leads to some of them.
        const tokens = await this.#tokens.revokeOnHosts(principal, node);
        const now = this.#wallTime();
        const removal = await removeMember(this.#table, this.#policy, this.#members, node, now);
        return { ...removal, ...tokens };
      }
      case "self-issued":
        await this.#noteSelfIssued(from, request.chain);
        return {};
      case "token-create":
        return await this.#tokens.create(request);
      case "token-revoke":
        return await this.#tokens.revoke(request.id);
      case "token-list":
        return await this.#tokens.list(request.after);
      case "role-list":
        return { roles: await this.#tokens.roles() };
      case "role-put": {
        const { name, rules = null } = request;
        await this.#tokens.putRole(name, rules);
        return { name, rules };
      }
    }
  }

  /** Records a certificate that a voter issued to itself after long downtime. */
  async #noteSelfIssued(id: NodeId, chain: readonly string[]): Promise<void> {
    const { cryptography, cluster } = this.#identity;
    const subject = { cluster, id, kind: "voter" } as const;
    const issue = selfIssued(cryptography, this.#table.copy, subject, chain, this.#wallTime());
    await this.#table.propose({ type: "security-issue", issue });
  }

  #wallTime(): number {
    return Math.floor(this.#context.ports.clock.wallTime());
  }
}
