import type { SqlSession } from "../../core/mod.ts";
import type { DatabaseUrl } from "./url.ts";

/** Milliseconds to open a connection: a node's start waits this long for a silent server. */
export const CONNECT_MS = 5_000;

/** One connection of a driver. */
export interface DriverConnection extends SqlSession {
  /** See `SqlConnection`. */
  readonly backend?: number | undefined;
  /** See `SqlConnection`. */
  readonly hasBlocks?: boolean;
  /** See `SqlConnection`. */
  watchName?(listener: ((name: string) => void) | undefined): void;
  /** Closes it without waiting for statements. */
  close(): Promise<void>;
}

/** Opens a connection. `onClosed` reports that the server has closed it. */
export type Connect = (url: DatabaseUrl, onClosed: () => void) => Promise<DriverConnection>;
