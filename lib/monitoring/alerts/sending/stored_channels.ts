/** Alert channels are stored as cluster secrets, because their URLs contain credentials. */
import { ALERTS_OWNER } from "../../../hosting/secrets/mod.ts";
import { type Channel, readChannel } from "../channels/mod.ts";
import type { AlertsDependencies } from "../dependencies.ts";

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
    const channel = value === undefined ? undefined : readChannel(JSON.parse(value));
    return { name, isExposed, channel };
  }).sort((a, b) => a.name < b.name ? -1 : 1);
}

/**
 * Whether a channel gets periodic pings instead of alerts. A channel that cannot be decrypted
 * counts as an ordinary one, so that alerts are queued for it instead of being lost.
 */
export function isHeartbeat({ channel }: StoredChannel): boolean {
  return channel?.kind === "heartbeat";
}
