/** Alert channels are stored as cluster secrets, because their URLs contain credentials. */
import { ALERTS_OWNER } from "../../../hosting/secrets/mod.ts";
import type { Channel } from "../channels/mod.ts";
import type { AlertsDependencies } from "../dependencies.ts";

/** The kinds of channel that Muster 0.6.0 knows. */
const KINDS_OF_0_6 = ["slack", "discord", "ntfy", "mail", "webhook", "heartbeat"];

/** A channel in this member's copy of the secrets. */
export interface StoredChannel {
  readonly name: string;
  /** Whether it was stored under a CA key that was later declared stolen. */
  readonly isExposed: boolean;
  /** Absent if this member cannot decrypt it. */
  readonly channel: Channel | undefined;
}

/** All channels, sorted by name. This reads the local copy, so it works without a majority. */
export function storedChannels({ secrets }: Pick<AlertsDependencies, "secrets">): StoredChannel[] {
  return secrets.own(ALERTS_OWNER).map(({ name, isExposed = false }) => {
    const value = secrets.ownValue(ALERTS_OWNER, name);
    return { name, isExposed, channel: value === undefined ? undefined : decodeChannel(value) };
  }).sort((a, b) => a.name < b.name ? -1 : 1);
}

/**
 * Whether a channel gets periodic pings instead of alerts. A channel that cannot be decrypted
 * counts as an ordinary one, so that alerts are queued for it instead of being lost.
 */
export function isHeartbeat({ channel }: StoredChannel): boolean {
  return channel?.kind === "heartbeat";
}

/**
 * Serializes a channel as the value of its secret.
 *
 * Kinds that version 0.6.0 does not know store their URL as `chatUrl`. A 0.6.0 master would send
 * them generic webhook JSON, which a chat service may accept and discard. Without `url`, its
 * deliveries fail instead, and the messages stay queued for a newer master.
 */
export function encodeChannel(channel: Channel): string {
  const { url, ...rest } = channel;
  return JSON.stringify(KINDS_OF_0_6.includes(channel.kind) ? channel : { ...rest, chatUrl: url });
}

function decodeChannel(value: string): Channel {
  const { chatUrl, ...rest } = JSON.parse(value);
  return { url: chatUrl, ...rest };
}
