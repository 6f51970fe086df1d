/**
 * The public types of `RoundSender`, which runs on the holder (the member that has the volumes),
 * and of `RoundStore`, which runs on the standby.
 */
import type {
  Clock,
  FileSystem,
  Millis,
  Processes,
  ProcessFence,
} from "../../../../base/core/mod.ts";
import type { Stream } from "../../../../base/streams/mod.ts";
import type { KeptCause } from "../../protocol/mod.ts";
import type { Marker } from "../../volumes/mod.ts";

/** An application's volumes at one moment. */
export interface Round {
  /** Chosen by the caller. It may repeat after a disk is restored, so it identifies no contents. */
  readonly number: number;
  /** Unix milliseconds on the holder. The round has every write that finished before then. */
  readonly capturedAt: number;
  /** The id and epoch of each of its volumes, by name. */
  readonly volumes: Readonly<Record<string, Marker>>;
}

/** Whether a round's files belong to an image's users, so tools need subordinate user IDs. */
export function needsPool({ volumes }: Pick<Round, "volumes">): boolean {
  return Object.values(volumes).some(({ hasImageUsers }) => hasImageUsers);
}

/** What each side needs of its node. */
export interface RoundDependencies {
  /** Its clock. */
  readonly ports: { readonly clock: Clock };
  /** Starts sandboxes. */
  readonly processes: Processes;
  /** Its disk. */
  readonly files: FileSystem;
  /** A directory for this side alone, on the volumes' disk. Only its parent has to exist. */
  readonly directory: string;
  /** `false` on a node without `--isolate`, whose tools run without a sandbox. */
  readonly isIsolated?: boolean;
}

/** The volumes on their holder. */
export interface RoundSource extends Pick<Round, "volumes"> {
  /** Where a volume's files are. */
  directoryOf(name: string): string;
}

/** A round to send. */
export interface RoundOrder extends RoundSource, Pick<Round, "number"> {
  /**
   * The processes that can write them. Without it nothing pauses, so the round may be no moment.
   */
  readonly fence: ProcessFence | undefined;
  /** Whether the volumes are given up after it. It then also checks the feed of changes. */
  readonly isFinal?: boolean;
  /** Whether responses wait for it, so that it does not wait for a look at memory mappings. */
  readonly isAwaited?: boolean;
  /** How long the processes may be paused. */
  readonly pauseMs: number;
  /** Whether the holder has crashed since its last round, and so may have lost writes. */
  readonly followsCrash: boolean;
  /** Opens a stream without an idle limit to `RoundStore.receive`. Later rounds reuse it. */
  open(signal: AbortSignal): Stream;
  /** Runs after the last read of the volumes. If it throws, the standby commits nothing. */
  verify(): Promise<void>;
}

/**
 * A volume of the standby's complete round, which is set aside because the next round may destroy
 * its data.
 */
export interface KeptVolume {
  /** The volume. */
  readonly name: string;
  /** Why it should be kept. */
  readonly cause: KeptCause;
  /** Why no copy of it could be made, if so. */
  readonly failure: string | undefined;
  /** Moves the copy to the absent path `to`. */
  moveTo(to: string): Promise<void>;
}

/** The rounds of one stream. `number` is that of the first. */
export interface IncomingRound extends Omit<Round, "capturedAt"> {
  /** Runs before the commit. If it throws, the standby commits nothing. */
  keep(volume: KeptVolume): Promise<void>;
  /** Runs after each commit. */
  committed?(): void;
}

/** A round that is durable on the standby. */
export interface SentRound {
  /** See {@linkcode Round.capturedAt}. */
  readonly capturedAt: number;
  /** The same moment by `Clock.now`. */
  readonly capturedAtMonotonic: Millis;
  /** Whether any file had changed. */
  readonly hasChanges: boolean;
  /** Its longest pause; 0 if it needed none. */
  readonly pausedMs: number;
}
