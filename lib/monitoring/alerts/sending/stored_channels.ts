import { ALERTS_OWNER } from "../../../hosting/secrets/mod.ts";
import type { Channel } from "../channels/mod.ts";
import type { AlertsDependencies } from "../dependencies.ts";

const KINDS_OF_0_6 = ["slack", "discord", "ntfy", "mail", "webhook", "heartbeat"];

/** A channel in this member's copy of the secrets. */
export interface StoredChannel {
  readonly name: string;
  readonly isExposed: boolean;
  /** Absent if this member cannot decrypt it. */
  readonly channel: Channel | undefined;
}

/** All channels, by name. It needs no majority. */
export function storedChannels({ secrets }: Pick<AlertsDependencies, "secrets">): StoredChannel[] {
  return secrets.own(ALERTS_OWNER).map(({ name, isExposed = false }) => {
    const value = secrets.ownValue(ALERTS_OWNER, name);
    return { name, isExposed, channel: value === undefined ? undefined : decodeChannel(value) };
  }).sort((a, b) => a.name < b.name ? -1 : 1);
}

/** A channel that cannot be decrypted counts as one for messages, so that it loses none. */
export function isHeartbeat({ channel }: StoredChannel): boolean {
  return channel?.kind === "heartbeat";
}

/**
 * A channel's secret. Version 0.6.0 takes an unknown kind for a webhook, whose JSON a chat may
 * drop. Without `url`, its attempts fail instead, and the messages wait for a newer master.
 */
export function encodeChannel(channel: Channel): string {
  const { url, ...rest } = channel;
  return JSON.stringify(KINDS_OF_0_6.includes(channel.kind) ? channel : { ...rest, chatUrl: url });
}

function decodeChannel(value: string): Channel {
  const { chatUrl, ...rest } = JSON.parse(value);
  return { url: chatUrl, ...rest };
}
