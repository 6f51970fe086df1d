import {
  ClusterError,
  type Json,
  type JsonObject,
  type Millis,
  type NodeId,
} from "../../../../lib/base/core/mod.ts";
import {
  type AnswerTo,
  type AskOptions,
  type Attempt,
  EmbeddedEngine,
  noQuorum,
  type StateRequest,
  type StateRoute,
} from "../../../../lib/cluster/state/mod.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { turn } from "../scripted_state.ts";

/** One try of a request, as the node that was asked has it. */
interface Try {
  readonly node: NodeId;
  readonly request: StateRequest;
  readonly timeoutMs: Millis;
  readonly traceparent: string | undefined;
  /** How often it was given up. */
  givenUp: number;
  answer(answer: Json | Error): void;
}

/** An engine whose every try a test answers, and the nodes as that test says they are. */
export class PlayedRoute implements StateRoute {
  readonly clock = new ManualClock();
  readonly engine = new EmbeddedEngine(this.clock, this);
  /** All tries so far. */
  readonly tries: Try[] = [];
  /** Whom the engine said to have failed, and whether that does not lead. */
  readonly failures: [node: NodeId, isDenied: boolean][] = [];
  isStopped = false;
  isMajorityDead = false;
  leader: NodeId | undefined = "a";
  copies: readonly NodeId[] = [];

  constructor() {
    // A clock that shows 0 hides what is reckoned with the wrong sign.
    this.clock.time = 10_000;
  }

  /** Who was asked, in order. */
  get asked(): NodeId[] {
    return this.tries.map(({ node }) => node);
  }

  replicas(): readonly NodeId[] {
    return this.copies;
  }

  ask<Request extends StateRequest>(
    node: NodeId,
    request: Request,
    timeoutMs: Millis,
    { traceparent }: Pick<AskOptions, "traceparent">,
  ): Attempt<AnswerTo<Request>> {
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const each: Try = {
      node,
      request,
      timeoutMs,
      traceparent,
      givenUp: 0,
      answer: (answer) => answer instanceof Error ? reject(answer) : resolve(answer),
    };
    this.tries.push(each);
    const giveUp = () => {
      each.givenUp++;
      reject(new ClusterError("CANCELLED", "given up"));
    };
    return { answer: promise as Promise<AnswerTo<Request>>, giveUp };
  }

  reportFailure(leader: NodeId, isDenied: boolean): void {
    this.failures.push([leader, isDenied]);
  }

  noLeaderError(cause: unknown): ClusterError {
    return noQuorum({ silent: [], left: [] }, cause);
  }

  status(): JsonObject {
    return {};
  }

  /** Answers what was asked last, and lets the engine go on. */
  async answer(answer: Json | Error): Promise<void> {
    this.tries.at(-1)?.answer(answer);
    await turn();
  }

  /** Lets time pass. */
  async pass(ms: Millis): Promise<void> {
    this.clock.advance(this.clock.time + ms);
    await turn();
  }

  /** Another leads, and the engine hears of it. */
  async lead(leader: NodeId): Promise<void> {
    this.leader = leader;
    this.engine.leaderChanged(leader);
    await turn();
  }
}
