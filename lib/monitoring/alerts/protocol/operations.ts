/**
 * The requests of `muster alerts`, with their validation, replies and required rights. A channel is
 * a destination for alerts, such as a Slack webhook or a mail server.
 */
import { ClusterError } from "../../../base/core/mod.ts";
import {
  boolean,
  integer,
  matching,
  object,
  oneOf,
  operation,
  reply,
  type ReplyIn,
  type RequestOf,
  shape,
  tableService,
} from "../../../base/core/shapes/mod.ts";
import { CHANNEL_CA_CHARACTERS, CHANNEL_URL_CHARACTERS, LONGEST_SILENCE_MS } from "./limits.ts";

/** A channel's name. */
export const CHANNEL_NAME = /^[a-z0-9][a-z0-9_-]{0,31}$/;
/**
 * The kinds of channel. Each is a message format, except `heartbeat`, which is an external monitor
 * that gets periodic pings instead of alerts.
 */
export const CHANNEL_KINDS = [
  "slack",
  "discord",
  "ntfy",
  "mail",
  "webhook",
  "heartbeat",
  "teams",
  "mattermost",
  "rocketchat",
  "googlechat",
  "telegram",
] as const;

/** One of {@linkcode CHANNEL_KINDS}. */
export type ChannelKind = typeof CHANNEL_KINDS[number];

/** A period in which nothing is sent about a subject. */
export interface Silence {
  /** A member, an application or another subject of problems; `null` for all. */
  readonly subject: string | null;
  /** When it ends, in Unix milliseconds. */
  readonly until: number;
}

/** A channel, without its URL. */
export interface ChannelView {
  /** Its name. */
  readonly name: string;
  /** Its format; `null` while the master cannot decrypt it. */
  readonly kind: ChannelKind | null;
  /** When it last accepted a message. */
  readonly deliveredAt: number | null;
  /** Since when every attempt has failed. */
  readonly failingSince: number | null;
  /** Why the last attempt failed. */
  readonly error: string | null;
  /** The number of messages in its queue. */
  readonly waiting: number;
  /** Whether its URL was stored under a CA key that was then declared stolen. */
  readonly isExposed: boolean;
}

/** A problem that has alerted, and whose resolution has not been sent. */
export interface FiringAlert {
  /** The problem's id. */
  readonly id: string;
  /** What the alert said. */
  readonly message: string;
}

/** The reply to `list`. */
export interface AlertsView {
  /** The channels, by name. */
  readonly channels: readonly ChannelView[];
  /** The silences that have not ended. */
  readonly silences: readonly Silence[];
  /** The open alerts. */
  readonly firing: readonly FiringAlert[];
  /** Whether the cluster was restored and awaits `muster resume`. It sends nothing until then. */
  readonly isHeld: boolean;
}

/** The outcome of a test message. */
export type TestResult = Pick<ChannelView, "name" | "error">;

const name = matching("a channel's name", CHANNEL_NAME);

/** Validates a string that may contain credentials, so the error does not quote it. */
function secretString(maxLength: number) {
  return shape<string>({ type: "string", maxLength }, (value, field) => {
    if (typeof value === "string" && value.length <= maxLength) return;
    throw new ClusterError("BAD_REQUEST", `${field} must have at most ${maxLength} characters`);
  });
}

/** The operations of {@linkcode ALERTS_SERVICE}. */
export const ALERT_OPERATIONS = {
  list: operation({
    description: "Lists the channels, without their URLs, and the silences.",
    request: object({}),
    reply: reply<AlertsView>("`{channels, silences, firing, isHeld}`"),
    rights: ["see"],
  }),
  add: operation({
    description: "Sends a test message, and stores the channel if that is accepted.",
    request: object({ name, url: secretString(CHANNEL_URL_CHARACTERS) }, {
      kind: oneOf(...CHANNEL_KINDS),
      ca: secretString(CHANNEL_CA_CHARACTERS),
      replace: boolean,
    }),
    reply: reply<{ name: string; kind: ChannelKind; warning?: string }>("`{name, kind, warning?}`"),
    rights: ["admin"],
    audited: true,
  }),
  remove: operation({
    description: "Deletes a channel, with the messages that it has yet to get.",
    request: object({ name }),
    reply: reply<{ removed: string }>("`{removed}`"),
    rights: ["admin"],
    audited: true,
  }),
  test: operation({
    description: "Sends a test message to one channel, or to all.",
    request: object({}, { name }),
    reply: reply<{ results: TestResult[] }>("`{results: [{name, error}]}`"),
    rights: ["operate"],
    audited: true,
  }),
  silence: operation({
    description: "Silences one subject, or all. A duration of 0 ends that silence.",
    request: object({ durationMs: integer(0, LONGEST_SILENCE_MS) }, {
      subject: matching("a subject", /^.{1,256}$/),
    }),
    reply: reply<{ silences: readonly Silence[] }>("`{silences}`"),
    rights: ["operate"],
    audited: true,
  }),
};

/** @internal The service for alerts, which only the members of a secured cluster have. */
export const ALERTS_SERVICE = tableService(
  "muster.alerts",
  { from: "anyone", token: "direct" },
  ALERT_OPERATIONS,
);

/** The name of an operation. */
export type AlertOp = keyof typeof ALERT_OPERATIONS;

/** A request in its wire format. */
export type AlertRequest<Op extends AlertOp = AlertOp> = Extract<
  RequestOf<typeof ALERTS_SERVICE>,
  { op: Op }
>;

/** Its reply. */
export type AlertReply<Op extends AlertOp = AlertOp> = ReplyIn<typeof ALERT_OPERATIONS[Op]>;
