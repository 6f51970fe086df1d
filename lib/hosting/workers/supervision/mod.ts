/**
 * A pure state machine that keeps one program's workers running, and dispatches calls to them.
 *
 *                   calls, worker events, operator commands, tick
 *                                   │ ProgramInput
 *       ┌───────────────────────────▼────────────────────────────────┐
 *       │ Program ── Requests   pending operator commands            │
 *       │   ├─ Dispatcher       call queue ──▶ the next free worker  │
 *       │   ├─ WorkerPool       slots and replacement                │
 *       │   │    └─ WorkerProcess   state, calls, liveness, shutdown │
 *       │   ├─ Scaling          when to add or remove a worker       │
 *       │   └─ Offering         whether the services are advertised  │
 *       └───────────────────────────┬────────────────────────────────┘
 *                                   │ ProgramEffect, in order
 *                   spawns, signals, messages, failed calls, events
 *
 * ## States of a worker
 *
 *     (slot) ──backoff ends──▶ starting ──ready──▶ ready ──drain──▶ draining ──idle, or late──▶ stopping
 *        ▲                        │ start timeout     │ hung                                      │
 *        │                        └───────────────────┴── SIGTERM at once ──────────────────────▶ │
 *        └──────────────────────────── its process ends, in any state ────────────────────────────┘
 *
 * Each worker fills a *slot*. A worker that is stopped on purpose (stop, reload, scaling down)
 * leaves its slot first. So a process that ends in its slot has crashed, whatever its exit code,
 * and the slot is refilled.
 *
 * ## Timing
 *
 *     n-th consecutive crash   restart after min(30 s, 100 ms * 2^(n-1)) * random(0.8..1.2);
 *                              n resets once a worker has been ready for a minute
 *     graceful stop            drain; when idle or after drainTimeoutMs, close the input;
 *                              after 2 s (stopTimeoutMs if it is idle and sent finishMs), TERM;
 *                              after stopTimeoutMs, KILL
 *     hung                     a call is unanswered hungAfterMs after its deadline; or a ping or
 *                              input is ignored for 10 s while no call is within its deadline
 *     scale up                 calls have been queued for a second, and no worker is starting
 *     scale down               for a minute, the load fit half of the other workers' capacity
 *     offered                  while a worker is ready, and for a second after
 *
 * A stall of the node counts against no worker: `stall_watch.ts` extends their time limits by it.
 *
 * ## Sending ahead
 *
 * A call normally leaves the queue only for a slot that is known to be free; see `DirectPause` for
 * workers with direct calls. A worker with a concurrency of 1 thus idles for a round trip after
 * each call. With `sendsAhead`, up to 16 wait at the worker while all waiting calls are plain and
 * short. They still count as queued, and are recalled if it is silent for 25 ms or one of its calls
 * is abandoned.
 *
 * ## Replacing a worker
 *
 * A worker is replaced when `switching` asks for it, or when it is over its memory limit. The new
 * one starts beside the old one, and takes calls once ready. If it survives a second, the old one
 * is drained; otherwise that stays. A daemon's or a stop-first program's old process stops first.
 *
 * ## Web programs
 *
 * A web worker is ready once a health check passes, and is in the proxy's rotation exactly while it
 * is ready. After three failed checks in a row it counts as crashed, but still finishes its
 * requests. Requests never pass through this machine: `drained` and `traffic` report on them.
 *
 * ## The shell's obligations
 * - `check` is followed by `checked`, and a web worker's `drain` by `drained`.
 * - A call is answered once: by its worker, or by `fail`. The shell reports every reply as
 *   `answered`, even for an abandoned call, since only that frees the worker's capacity.
 * - `spawn` is followed by `spawned` or `not-spawned`, and `spawned` by exactly one `ended`.
 * - Effects for a worker that has ended are dropped.
 *
 * @module
 */
export { describeEnd } from "./worker_process.ts";
export type * from "./interface.ts";
export { CHECK_INTERVAL_MS, FAILED_CHECKS, MEMORY_KILL_PERCENT, TRIAL_MS } from "./limits.ts";
export { Program } from "./program.ts";
export { StallWatch } from "./stall_watch.ts";
