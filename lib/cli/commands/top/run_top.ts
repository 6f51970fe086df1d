import { ClusterError, type Message, sleep } from "../../../base/core/mod.ts";
import type { FailoverClient } from "../../../messaging/client/mod.ts";
import { ClusterNumbers, type SurveyAccess } from "../../../messaging/client/surveys/mod.ts";
import { assess, type State, takeSnapshot } from "../../../monitoring/health/mod.ts";
import type { CommandContext } from "../../context.ts";
import {
  TOP_ASK_MS,
  TOP_HEALTH_MS,
  TOP_LOOK_MS,
  TOP_SILENCE_MS,
  TOP_TRY_MS,
} from "../../limits.ts";
import { onScreen } from "../../output/on_screen.ts";
import { outputRoom } from "../../output/output_room.ts";
import { keysOf, paletteFor } from "../../terminal/mod.ts";
import { pageEnd, topLines } from "./top_lines.ts";
import {
  INITIAL_TOP_STATE,
  type TopEffect,
  type TopEvent,
  type TopInput,
  topStep,
  type TopView,
} from "./top_model.ts";
import { describeEvent, MemberNames, WatchEvents } from "../../../messaging/client/events/mod.ts";

/** Transient errors, worth retrying. */
const TRANSIENT_CODES: ReadonlySet<string> = new Set(["NO_CLUSTER", "NOT_A_MEMBER", "TIMEOUT"]);

/** Polls a cluster through whichever member answers. */
export class TopWatch {
  readonly #context: CommandContext;
  readonly #client: FailoverClient;
  #numbers: ClusterNumbers;
  readonly #signal: AbortSignal;
  #verdict: State | undefined;
  #assessing: Promise<void> | undefined;
  #assessAt = 0;

  /** Polling stops when `signal` aborts. */
  constructor(context: CommandContext, client: FailoverClient, signal: AbortSignal) {
    this.#context = context;
    this.#client = client;
    this.#numbers = new ClusterNumbers(context.ports().clock);
    this.#signal = signal;
  }

  /** Fetches all members' current statistics. */
  async look(signal = this.#signal): Promise<TopView> {
    const patience = { timeoutMs: TOP_ASK_MS, tryMs: TOP_TRY_MS, signal };
    const view = await this.#client.askTogether(patience, async (client, leftMs) => {
      const access: SurveyAccess = {
        client,
        timeoutMs: leftMs,
        ask: async (message) => {
          const { type: _type, id: _id, ...answer } = await client.request(message, leftMs);
          return answer;
        },
      };
      const numbers = await this.#numbers.look(access);
      if (this.#context.ports().clock.now() >= this.#assessAt) {
        this.#assessing = this.#assess(access);
      }
      return numbers;
    });
    return { ...view, verdict: this.#verdict };
  }

  /** Like `look`, but waits for the verdict, and for the second measurement of the hosts' CPU. */
  async lookOnce(): Promise<TopView> {
    let view = await this.look();
    await this.#assessing;
    const lacksCpu = view.members.some(({ numbers }) =>
      numbers?.host?.cores && numbers.host.cpu === null
    );
    if (lacksCpu) {
      const { clock } = this.#context.ports();
      await sleep(clock, TOP_LOOK_MS / 2, this.#signal);
      // Without the first poll, the rates are the members' own over ten seconds.
      this.#numbers = new ClusterNumbers(clock);
      view = await this.look().catch(() => view);
    }
    return { ...view, verdict: this.#verdict };
  }

  /** A snapshot may take seconds, so the statistics do not wait for it. */
  async #assess(access: SurveyAccess): Promise<void> {
    const { clock } = this.#context.ports();
    this.#assessAt = Infinity;
    this.#verdict = await takeSnapshot(access, clock)
      .then((snapshot) => assess(snapshot).verdict, () => undefined);
    this.#assessAt = clock.now() + TOP_HEALTH_MS;
  }

  /** Calls `show` with the statistics every second, until aborted. */
  async each(show: (view: TopView) => void): Promise<void> {
    const { clock } = this.#context.ports();
    while (!this.#signal.aborted) {
      const nextAt = clock.now() + TOP_LOOK_MS;
      try {
        show(await this.look());
      } catch (error) {
        if (!this.#signal.aborted) throw error;
      }
      await outputRoom(this.#context, this.#signal);
      await sleep(clock, Math.max(0, nextAt - clock.now()), this.#signal);
    }
  }

  /** Runs the interactive screen until the user quits. */
  async onTerminal(): Promise<void> {
    const { clock } = this.#context.ports();
    const ended = new AbortController();
    const signal = AbortSignal.any([ended.signal, this.#signal]);
    let state = INITIAL_TOP_STATE;
    await onScreen(this.#context, async (screen, terminal) => {
      const take = (input: TopInput) => {
        const next = topStep(state, input);
        state = next.state;
        if (next.effect !== undefined) perform(next.effect);
        screen.refresh();
      };
      const perform = (effect: TopEffect) => {
        if (effect.type === "end") ended.abort();
        else void this.#why(effect.node, signal).then((why) => take({ type: "why", why }));
      };
      screen.show((size) =>
        topLines(state, size, clock.wallTime(), paletteFor(true, size.columns))
      );
      const stopTyping = terminal.onTyped((text) => {
        const size = terminal.size();
        for (const key of keysOf(text)) {
          take({ type: "key", key, end: pageEnd(state, size, paletteFor(true, size.columns)) });
        }
      });
      try {
        const fails = (error: unknown) => {
          if (!signal.aborted) throw error;
        };
        await Promise.race([
          this.#followNumbers(take, () => state.isPaused, signal).catch(fails),
          this.#followEvents(take, signal).catch(fails),
        ]);
      } finally {
        ended.abort();
        stopTyping();
      }
    });
  }

  async #followNumbers(
    take: (input: TopInput) => void,
    isPaused: () => boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock } = this.#context.ports();
    while (!signal.aborted) {
      const startedAt = clock.now();
      const since = clock.wallTime();
      // Warn the user early, while the request keeps trying other members.
      const late = clock.setTimer(TOP_SILENCE_MS, () => take({ type: "silence", since }));
      try {
        if (!isPaused()) take({ type: "numbers", view: await this.look(signal) });
      } catch (error) {
        if (!shouldRetry(error)) throw error;
        take({ type: "silence", since });
      } finally {
        late.cancel();
      }
      await sleep(clock, Math.max(0, startedAt + TOP_LOOK_MS - clock.now()), signal);
    }
  }

  async #followEvents(take: (input: TopInput) => void, signal: AbortSignal): Promise<void> {
    const { clock } = this.#context.ports();
    const events = new ClusterEvents();
    while (!signal.aborted) {
      try {
        for await (const message of this.#client.watch({ timeoutMs: TOP_ASK_MS, signal })) {
          for (const event of events.take(message, clock.wallTime())) {
            take({ type: "event", event });
          }
        }
      } catch (error) {
        if (!shouldRetry(error)) throw error;
      }
      await sleep(clock, TOP_LOOK_MS, signal);
    }
  }

  async #why(node: string, signal: AbortSignal) {
    const patience = { timeoutMs: TOP_ASK_MS, tryMs: TOP_TRY_MS, signal };
    const answer = await this.#client.request({ type: "why", node }, patience)
      .catch((error) => ClusterError.from(error));
    return { node, answer };
  }
}

function shouldRetry(error: unknown): boolean {
  return error instanceof ClusterError && (error.retryable || TRANSIENT_CODES.has(error.code));
}

/** Describes the events of successive members' watches. */
export class ClusterEvents {
  readonly #names = new MemberNames();
  readonly #events = new WatchEvents(this.#names);

  /** The events in a watch message. `now` is wall-clock time. */
  take(message: Message, now: number): TopEvent[] {
    return this.#events.take(message).map((event) => ({
      at: now,
      ...describeEvent(event, this.#names),
    }));
  }
}
