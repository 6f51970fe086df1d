import { type Millis, type NodeId, randomBetween } from "../../../base/core/mod.ts";
import { CANDIDATES_A_TIMEOUT } from "./limits.ts";
import type { RoleCause } from "./effect.ts";
import type { TimeoutNow, Vote, VoteRequest } from "./messages.ts";
import { majority } from "./quorum.ts";
import type { Replica } from "./replica.ts";

/** Runs this node's election campaigns and answers other nodes' vote requests. */
export class Election {
  readonly #replica: Replica;
  /** The votes of the current campaign. */
  #votes = new Map<NodeId, boolean>();
  /** Whether the current pre-vote was given up in favor of another voter's. */
  #hasYielded = false;
  /** When each voter last replied. Identifies the missing voters when there is no quorum. */
  #heard = new Map<NodeId, Millis>();
  /** The voters that were unresponsive when this node last stepped down. */
  #lost: NodeId[] = [];
  /** The latest pre-vote that this node refused. */
  #refused: { from: NodeId; request: VoteRequest; at: Millis } | undefined;
  /** When this node first requested votes after losing its leader. */
  #leaderlessSince: Millis = -Infinity;
  /** When the current campaign's requests were sent. A winner counts its quorum from then. */
  startedAt: Millis = -Infinity;
  /** How the leader was last lost, other than by timeout. */
  #lostBy: RoleCause = "the link to the leader broke";
  /** Why the current campaign started. */
  #cause: RoleCause = "started";

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /** The other voters found to be unresponsive since this node lost its leader. */
  missingVoters(): NodeId[] {
    const { role, now, heartbeatMs, electionTimeoutMs } = this.#replica;
    const hasAsked = role !== "follower" && now - this.#leaderlessSince >= heartbeatMs;
    if (!hasAsked) return this.#lost.filter((voter) => this.#replica.config.voters.includes(voter));
    const since = Math.max(this.#leaderlessSince, now - 3 * electionTimeoutMs);
    return this.#replica.otherVoters().filter((voter) =>
      (this.#heard.get(voter) ?? -Infinity) < since
    );
  }

  /** Records the unresponsive voters that made this node step down. */
  lost(voters: NodeId[]): void {
    this.#lost = voters;
  }

  /** Handles the election timeout. */
  tick(): void {
    const replica = this.#replica;
    if (replica.role === "leader" || replica.now < replica.electionDeadline) return;
    if (!replica.isVoter) {
      return replica.follow(replica.term, undefined, "the leader fell silent");
    }
    // A node with a slow disk does not campaign. Its vote requests would wait for the disk, and
    // could keep a voter with a faster disk from winning.
    if (!replica.rules.mayElect(replica.isVoteSynced && !replica.isDiskSlow)) {
      if (replica.role === "follower" && !replica.isLeaderBroken) {
        replica.follow(replica.term, undefined, "the leader fell silent");
      }
      return this.#delayRetry(10, 4);
    }
    const cause = replica.isLeaderBroken ? this.#lostBy : "no leader was heard";
    if (replica.rules.needsPreVote() && replica.config.voters.length > 1) this.#preVote(cause);
    else this.#campaign(false, cause);
  }

  /** Restarts the election timer, since a vote or vote request is sent only once it is durable. */
  voteSynced(): void {
    const replica = this.#replica;
    if (replica.leader !== undefined || replica.votedFor === null) return;
    replica.resetElectionTimer();
    if (replica.role !== "candidate") return;
    this.startedAt = replica.now;
    this.#count();
  }

  /**
   * Handles the known loss of the leader. The other voters start pre-votes in id order, the first
   * at once and each next one a little later. Random delays would sometimes split the vote, which
   * costs more.
   */
  leaderLost(node: NodeId, how: RoleCause): void {
    const replica = this.#replica;
    if (node !== replica.leader || replica.role !== "follower") return;
    if (replica.leaderBrokenAt !== undefined) return;
    replica.leaderBrokenAt = replica.now;
    this.#lostBy = how;
    if (!replica.isVoter) return;
    const successors = replica.config.voters.filter((voter) => voter !== node).toSorted();
    const stepMs = replica.electionTimeoutMs / CANDIDATES_A_TIMEOUT;
    replica.resetElectionTimer(successors.indexOf(replica.id) * stepMs);
    // A voter that noticed the loss earlier was refused by this node. Reconsider its request.
    const refused = this.#refused;
    this.#refused = undefined;
    if (refused === undefined || replica.now - refused.at > successors.length * stepMs) return;
    this.voteRequest(refused.from, refused.request);
  }

  /** Starts an election at once, because the leader is transferring leadership to this node. */
  timeoutNow(from: NodeId, { term, stalled }: TimeoutNow): void {
    const replica = this.#replica;
    if (term !== replica.term || replica.leader !== from || !replica.isVoter) return;
    this.#campaign(
      true,
      stalled === true ? "the leader's disk is stalled" : "the leader hands over",
    );
  }

  /** Answers a vote or pre-vote request. */
  voteRequest(from: NodeId, request: VoteRequest): void {
    const replica = this.#replica;
    const isGranted = this.#judge(from, request);
    if (request.pre && !isGranted) this.#refused = { from, request, at: replica.now };
    if (isGranted && !request.pre) {
      // Granting the same candidate again is not a second vote: the first reply may have been lost.
      if (replica.votedFor === null) replica.voteFor(from);
      replica.resetElectionTimer();
    } else if (request.pre && replica.isLeaderBroken) this.#takeTurns(from, isGranted);
    const term = isGranted ? request.term : replica.term;
    replica.send(from, { type: "vote", term, pre: request.pre, granted: isGranted });
  }

  /** Decides who campaigns after the known loss of the leader, given another voter's pre-vote. */
  #takeTurns(rival: NodeId, isGranted: boolean): void {
    const replica = this.#replica;
    if (isGranted) {
      // Give it time to win. Two simultaneous pre-votes would both succeed and split the vote, so
      // the greater id yields.
      if (replica.role !== "candidate") this.#delayRetry(20, 10);
      if (replica.role === "pre-candidate" && rival < replica.id) this.#hasYielded = true;
    } else if (replica.role === "follower" && replica.isVoter) {
      // Its log is behind, as is common under heavy writes, so do not wait for it.
      replica.resetElectionTimer(0);
    }
  }

  #judge(from: NodeId, request: VoteRequest): boolean {
    const replica = this.#replica;
    const { rules, now, leaderHeardAt, electionTimeoutMs, log } = replica;
    const goesBy = replica.leader !== undefined && replica.leaderBrokenAt === undefined;
    const sinceHeardMs = replica.role === "leader" ? 0 : goesBy ? now - leaderHeardAt : Infinity;
    // A node that cannot reach a healthy leader must not depose it, whatever its term (D §4.2.3).
    if (!request.transfer && rules.isSticky(sinceHeardMs, electionTimeoutMs)) return false;
    const isUpToDate = rules.isUpToDate(request, {
      lastIndex: log.lastIndex,
      lastTerm: log.lastTerm,
    });
    // A new term would void a vote that the disk is still storing, and wait for the disk again.
    if (request.pre) {
      return request.term > replica.term && isUpToDate && rules.mayElect(replica.isVoteSynced);
    }
    if (request.term < replica.term) return false;
    if (request.term > replica.term) {
      if (!request.transfer) this.#backOff();
      replica.follow(request.term, undefined, "a candidate with a higher term asked");
    }
    return isUpToDate && replica.role !== "leader" && rules.mayVote(replica.votedFor, from);
  }

  vote(from: NodeId, vote: Vote): void {
    const replica = this.#replica;
    if (!replica.config.voters.includes(from)) return;
    this.#heard.set(from, replica.now);
    if (!vote.granted && vote.term > replica.term) {
      replica.follow(vote.term, undefined, "a voter has a higher term");
      return;
    }
    const isOurs = vote.pre
      ? replica.role === "pre-candidate" && (!vote.granted || vote.term === replica.term + 1)
      : replica.role === "candidate" && vote.term === replica.term;
    if (!isOurs) return;
    if (this.#votes.get(from) !== true) this.#votes.set(from, vote.granted);
    // The pre-vote showed that there is no leader, so a refusal now indicates a split vote.
    if (!vote.granted && !vote.pre && replica.rules.needsPreVote()) this.#delayRetry(10, 4);
    this.#count();
  }

  #preVote(cause: RoleCause): void {
    this.#stand("pre-candidate", cause);
    this.#ask(true, false);
  }

  #campaign(isTransfer: boolean, cause: RoleCause): void {
    const replica = this.#replica;
    if (!isTransfer) this.#backOff();
    replica.enterTerm(replica.term + 1);
    replica.voteFor(replica.id);
    this.#stand("candidate", cause);
    this.#ask(false, isTransfer);
  }

  /** Counts an election that a longer timeout might have avoided, and allows it more time. */
  #backOff(): void {
    const replica = this.#replica;
    const { backoff, config, now, term } = replica;
    const hasCrashed = replica.isLeaderBroken && this.#lostBy === "the link to the leader broke";
    if (hasCrashed || term === 0 || config.voters.length === 1) return;
    backoff.timedOut(now);
    replica.pace(Math.max(replica.electionTimeoutMs, backoff.timeoutAt(now)));
  }

  #stand(role: "pre-candidate" | "candidate", cause: RoleCause): void {
    const replica = this.#replica;
    if (replica.role === "follower") this.#leaderlessSince = replica.now;
    replica.role = role;
    replica.leader = undefined;
    replica.reason = this.#cause = cause;
  }

  #ask(isPre: boolean, isTransfer: boolean): void {
    const replica = this.#replica;
    const { log } = replica;
    this.startedAt = replica.now;
    this.#votes = new Map([[replica.id, true]]);
    this.#hasYielded = false;
    replica.resetElectionTimer();
    // A vote takes two syncs, which may be slow, and a retry would discard the votes in flight.
    if (isPre && replica.isLeaderBroken) this.#delayRetry(20, 10);
    for (const voter of replica.otherVoters()) {
      replica.send(voter, {
        type: "vote-request",
        term: isPre ? replica.term + 1 : replica.term,
        pre: isPre,
        lastIndex: log.lastIndex,
        lastTerm: log.lastTerm,
        transfer: isTransfer,
      });
    }
    this.#count();
  }

  #count(): void {
    const replica = this.#replica;
    const { voters } = replica.config;
    const granted = voters.filter((voter) => this.#votes.get(voter) === true).length;
    if (granted < majority(voters.length) || this.#hasYielded) return;
    if (replica.role === "pre-candidate") {
      this.#campaign(false, this.#cause);
    } else if (replica.isVoteSynced) {
      replica.role = "leader";
      replica.leader = replica.id;
      replica.reason = { granted, voters: voters.length, cause: this.#cause };
    }
  }

  /**
   * Retries after a random delay between 1/`soonest` and 1/`latest` of the election timeout. The
   * leader is gone, but some voters have not noticed yet or the vote was split; waiting a full
   * timeout would cost seconds.
   */
  #delayRetry(soonest: number, latest: number): void {
    const { random, electionTimeoutMs } = this.#replica;
    const delay = randomBetween(random, electionTimeoutMs / soonest, electionTimeoutMs / latest);
    this.#replica.resetElectionTimer(delay);
  }
}
