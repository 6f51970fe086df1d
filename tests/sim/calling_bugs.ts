import type { Millis } from "../../lib/base/core/mod.ts";
import { CallQueue } from "../../lib/base/rpc/bulkhead.ts";
import { ServiceRegistry } from "../../lib/base/rpc/mod.ts";
import {
  CircuitBreaker,
  MemberChooser,
  RetryBudget,
  ServiceCalls,
} from "../../lib/cluster/services/mod.ts";

/** A bug that calls may have, and the scenario that has to find it. */
export interface CallingBug {
  readonly scenario: string;
  /** Alters a part of all nodes; gives back what undoes that. */
  alter(): () => void;
}

/** How late a token is taken, in retries that were decided since. */
const LATE_RETRIES = 30;
/** What a breaker of the injected bug counts: the first ten seconds. */
const FIRST_WINDOW_MS: Millis = 10_000;

/** Bugs of who calls whom, and how often; the simulator has to find every one of them. */
export const CALLING_BUGS: Readonly<Record<string, CallingBug>> = {
  "what a handler's own call was refused with passes for a refusal of the call that it served": {
    scenario: "calls under faults",
    alter: () => {
      const { serve } = ServiceRegistry.prototype;
      ServiceRegistry.prototype.serve = function (body, context, fate) {
        const result = serve.call(this, body, context, fate);
        if (!(result instanceof Promise)) return result;
        return result.catch((error) => {
          fate.isUnstarted = error.code === "OVERLOADED";
          throw error;
        });
      };
      return () => ServiceRegistry.prototype.serve = serve;
    },
  },
  "a call that was lost is made again, although nobody said that it may be": {
    scenario: "calls under faults",
    alter: () => {
      const { call } = ServiceCalls.prototype;
      ServiceCalls.prototype.call = function (service, body, options) {
        return call.call(this, service, body, { ...options, idempotent: true });
      };
      return () => ServiceCalls.prototype.call = call;
    },
  },
  "a retry takes its token after its pause": {
    scenario: "everybody is full",
    alter: () => {
      const { take } = RetryBudget.prototype;
      const owed: (() => void)[] = [];
      RetryBudget.prototype.take = function () {
        if (this.tokens < 1) return false;
        owed.push(() => void take.call(this));
        if (owed.length > LATE_RETRIES) owed.shift()?.();
        return true;
      };
      return () => RetryBudget.prototype.take = take;
    },
  },
  "a breaker counts the first ten seconds and no others": {
    scenario: "the only member loses its calls",
    alter: () => {
      const { failed } = CircuitBreaker.prototype;
      CircuitBreaker.prototype.failed = function (evidence, sentAt, now) {
        if (now < FIRST_WINDOW_MS) failed.call(this, evidence, sentAt, now);
      };
      return () => CircuitBreaker.prototype.failed = failed;
    },
  },
  "a half-open breaker lets every call through": {
    scenario: "the only member loses its calls",
    alter: () => {
      const { sent } = CircuitBreaker.prototype;
      CircuitBreaker.prototype.sent = () => {};
      return () => CircuitBreaker.prototype.sent = sent;
    },
  },
  "where a key's calls go is chance when its member is full": {
    scenario: "a key's member is full",
    alter: () => {
      const { choose } = MemberChooser.prototype;
      MemberChooser.prototype.choose = function (service, candidates) {
        return choose.call(this, service, candidates, undefined);
      };
      return () => MemberChooser.prototype.choose = choose;
    },
  },
  "who waits in vain for its turn is not told that nobody began": {
    scenario: "everybody is full",
    alter: () => {
      const { expire } = CallQueue.prototype;
      CallQueue.prototype.expire = () => [];
      return () => CallQueue.prototype.expire = expire;
    },
  },
};
