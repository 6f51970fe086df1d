import { LINGER_MS, LINK_HIGH_WATER_BYTES, LINK_QUEUE_BYTES, type Millis } from "../core/mod.ts";
import { CONNECTIONS, STRANGERS_AT_ONCE, WRITE_STALL_MS } from "./limits.ts";
import { IS_DENO } from "./runtime.ts";

/**
 * The share of time that one link may use for parsing. Calls at full rate need a third, since
 * handling them takes time too.
 */
export const PARSE_SHARE = 0.5;
/** Milliseconds of parsing that a link may have beyond its share: two frames of the worst shape. */
export const PARSE_BURST_MS = 50;
/** The share of time for parsing all costly frames together. */
export const COSTLY_SHARE = 0.25;
/** Milliseconds allowed beyond that share, so that one value of maximum size never waits. */
export const COSTLY_BURST_MS = 50;
/** Pending bytes from which a link counts as busy: many links may have this much at once. */
export const MUCH_BYTES = 16_384;

/** The frame length from which every parse is timed. Of shorter frames every eighth is sampled. */
export const TIMED_CHARACTERS = 2_048;
/** Bytes of a frame past which values are carried: most shorter frames are batches of small ones. */
export const SCANNED_BYTES = 4_096;

/** Frames between clock readings, which each cost a tenth of a frame. */
export const FRAMES_A_LOOK = 8;
/** Milliseconds after which a read counts as having waited; buffered data is read at once. */
export const WAITED_MS = 0.5;
/** Bytes below which a read counts as quiet: a few sequential calls. */
export const QUIET_BYTES = 512;
/** Consecutive slices without waiting for bytes, after which a link counts as flooding. */
export const FLOOD_SLICES = 2;

/** Bytes of bulk messages that share a write: one read of the receiver, and a quarter window. */
export const BURST_BYTES = 65_536;
/** Milliseconds after a bulk message is written in which further ones count as a burst. */
export const BURST_MS = 1;

/** The limits of a `TcpNetwork`; tests set smaller ones. */
export interface TcpLimits {
  /** Bytes queued on a link before back-pressure applies. */
  readonly highWaterBytes: number;
  /** Bytes queued on a link at which it is broken. */
  readonly queueBytes: number;
  /** How long one write may take while the other side does not read. */
  readonly writeStallMs: Millis;
  /** How long a closing link waits for the peer to read the remaining data. */
  readonly lingerMs: Millis;
  /** Connections at once. */
  readonly connections: number;
  /** How many of those may be unauthenticated, with TLS. */
  readonly strangers: number;
  /**
   * Whether the read after a short read waits for the runtime's next poll, and so yields. That is
   * how tokio behaves, except on Windows.
   */
  readonly waitsWhenDrained: boolean;
}

/** The default limits. */
export const TCP_LIMITS: TcpLimits = {
  highWaterBytes: LINK_HIGH_WATER_BYTES,
  queueBytes: LINK_QUEUE_BYTES,
  writeStallMs: WRITE_STALL_MS,
  lingerMs: LINGER_MS,
  connections: CONNECTIONS,
  strangers: STRANGERS_AT_ONCE,
  waitsWhenDrained: !IS_DENO || Deno.build.os !== "windows",
};
/** Milliseconds after which a frame counts as slow to arrive: half of a client's ping interval. */
export const SLOW_FRAME_MS = 1_000;
