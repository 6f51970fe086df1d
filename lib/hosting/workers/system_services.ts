/**
 * Declares the requests and rights of three services, which `workers.ts` serves. `muster.serving`
 * takes an operator's *orders*: start, stop, restart or reload a program. With `muster.orders`,
 * members catch up on orders that they have missed. `muster.direct` grants *tickets*: short-lived
 * permits for a client to call a worker over a Unix socket, without the node in between.
 */
import {
  ClusterError,
  type Json,
  type Need,
  OPERATE_NEEDS,
  SERVICE_NAME_CHARACTERS,
} from "../../base/core/mod.ts";
import {
  array,
  boolean,
  integer,
  matching,
  nonEmptyString,
  object,
  openObject,
  reply,
  type RequestOf,
  singleService,
  tableService,
  unchecked,
} from "../../base/core/shapes/mod.ts";
import type { ProgramView } from "../../base/wire/mod.ts";
import { LOG_ANSWER_LINES, LOG_WAIT_MS, STANDING_ORDERS } from "./limits.ts";
import type { GroupView, LinesRead } from "./views.ts";

/** The fields with which a request names what it acts on. */
interface Target {
  readonly op?: string;
  /** Limits it to one application, so that the right to deploy that is enough. */
  readonly app?: unknown;
  readonly program?: string;
  readonly group?: string;
}

/** What a request acts on, if its `app` limits it to one application. */
interface Scope {
  readonly app: string;
  readonly name: string;
  readonly isGroup: boolean;
}

/** Finds a member's programs by name, or throws. */
interface ProgramLookup {
  find(name: string): { view(): ProgramView };
  findGroup(name: string): { view(): ProgramView }[];
}

/** The limit of a `Date`, which leaves room to count on from it. */
const LATEST_TIME = 8.64e15;

const name = nonEmptyString(SERVICE_NAME_CHARACTERS);
const target = { app: unchecked(), program: name, group: name };
/** Logs may contain anything, so only `ps` is open to viewers. */
const operate = [{ description: "`operate`, or `deploy` for its `app`", needs: needsToOperate }];

/**
 * For one program, or for those of a group in their order. The reply comes when it is done. An
 * order for all members has `sharedAt`: when it was given, in Unix milliseconds.
 */
const order = {
  request: openObject({}, { ...target, sharedAt: integer(0, LATEST_TIME) }),
  reply: reply<{ program: ProgramView } | { programs: ProgramView[] }>(),
  rights: operate,
};

/** @internal Lists and controls the programs of one member. */
export const SERVING_SERVICE = tableService("muster.serving", { from: "anyone" }, {
  /** With a string in `after`, it is read in pages. */
  ps: {
    request: openObject({}, { after: unchecked() }),
    reply: reply<{ programs: ProgramView[]; groups: GroupView[]; next?: string }>(),
    rights: ["see"],
  },
  /** The lines after `after`, or the last `lines`. It waits up to `waitMs` for one. */
  logs: {
    request: openObject({}, {
      ...target,
      worker: integer(1),
      after: integer(0),
      lines: integer(0, LOG_ANSWER_LINES),
      waitMs: integer(0, LOG_WAIT_MS),
    }),
    reply: reply<LinesRead>(),
    rights: operate,
  },
  start: order,
  stop: order,
  restart: order,
  reload: order,
  /** `workers` is a number, `"MIN..MAX"` or `[MIN, MAX]`, which the lazily loaded code checks. */
  scale: {
    request: openObject({}, { ...target, workers: unchecked() }),
    reply: reply<{ program: ProgramView }>(),
    rights: operate,
  },
});

/** A request to {@linkcode SERVING_SERVICE}. */
export type ServingRequest = RequestOf<typeof SERVING_SERVICE>;

/** Its reply. */
export type ServingReply = Awaited<ReturnType<(typeof SERVING_SERVICE)["call"]>>;

/** An operator's `stop` or `start` for all members. */
export type SharedOrder = {
  /** The program's full name. */
  readonly program: string;
  /** Whether it is a `stop`. */
  readonly isStopped: boolean;
  /** When it was given, in Unix milliseconds. */
  readonly at: number;
};

/** @internal Takes the caller's last shared order for each program, and returns the callee's. */
export const ORDERS_SERVICE = singleService("muster.orders", { from: "member" }, {
  request: array(object({ program: name, isStopped: boolean, at: integer(0) }), STANDING_ORDERS),
  reply: reply<SharedOrder[]>(),
});

/** A client must not be able to point a worker at another program's socket. */
const socket = matching('"muster-" and 32 hexadecimal digits', /^muster-[\da-f]{32}$/);
const callService = [{
  description: "`call` for its `service`",
  needs: ({ service }: { service: string }): Need[] => [{ action: "call", name: service }],
}];

/** Grants tickets for the direct path: see `scripts/spec/direct-calls.md`. */
export const DIRECT_SERVICE = tableService("muster.direct", { from: "anyone" }, {
  /**
   * Replies `null` to refuse. With `resends: true`, the client promises to resend a call that a
   * dying worker has left unread. `mailbox: true` asks for shared memory instead of the socket.
   */
  ticket: {
    request: openObject({ service: name, socket }, { resends: unchecked(), mailbox: unchecked() }),
    reply: reply<Json>(),
    rights: callService,
  },
  /** Returns the outcome of the call that a ticket had when it ended. */
  collect: {
    request: openObject({ service: name }, { key: unchecked() }),
    reply: reply<Json>(),
    rights: callService,
  },
});

/** A request to {@linkcode DIRECT_SERVICE}. */
export type DirectRequest = RequestOf<typeof DIRECT_SERVICE>;

function needsToOperate(request: Target): readonly Need[] {
  const scope = scopeOf(request);
  return scope ? [{ action: "operate", or: { action: "deploy", name: scope.app } }] : OPERATE_NEEDS;
}

/** Throws unless the programs are those of the request's `app`: any name may have a slash. */
export function checkScope(programs: ProgramLookup, request: Target): void {
  const scope = scopeOf(request);
  if (scope === undefined) return;
  const { app, name, isGroup } = scope;
  const found = isGroup ? programs.findGroup(name) : [programs.find(name)];
  if (found.every((program) => program.view().app === app)) return;
  throw new ClusterError("FORBIDDEN", `"${name}" is not part of the application ${app}`);
}

/**
 * The application whose deploy right is enough for a request, if any. The name must start with
 * `APP/`, so that a deploy token cannot probe others' names.
 */
function scopeOf({ op, app, program, group }: Target): Scope | undefined {
  const isGroup = group !== undefined;
  // Only the name that the handler acts on may give a scope. `ps` uses none. Given both, orders use
  // `group`, but `logs` and `scale` use `program`. And `logs` without that reads all programs.
  if (op === "ps" || (isGroup && (program !== undefined || op === "logs"))) return undefined;
  const name = group ?? program;
  const isScoped = typeof app === "string" && name?.startsWith(`${app}/`);
  return isScoped && name ? { app, name, isGroup } : undefined;
}
