/**
 * Derives a program's command line, port and stop signal from its container image's configuration.
 */
import { STOP_SIGNALS, type StopSignal } from "../../../base/core/mod.ts";
import type { ImageConfig } from "./images.ts";

/** Linux's numbers of the signals that can stop a program. */
const SIGNAL_NUMBERS: Readonly<Record<StopSignal, number>> = {
  SIGHUP: 1,
  SIGINT: 2,
  SIGQUIT: 3,
  SIGUSR1: 10,
  SIGUSR2: 12,
  SIGTERM: 15,
  SIGWINCH: 28,
};

/**
 * The command line, as in Docker: `ENTRYPOINT`, followed by `command` or, if that is empty, `CMD`.
 * A program's `own` entrypoint replaces both of the image's.
 */
export function throughEntrypoint(
  { entrypoint, cmd }: ImageConfig,
  command: readonly string[],
  own?: readonly string[],
): string[] {
  if (own !== undefined) return [...own, ...command];
  return [...entrypoint, ...command.length > 0 ? command : cmd];
}

/**
 * The image's exposed port, if it has exactly one. A program is assumed to listen there, unless its
 * `listen` option names another port.
 */
export function onlyPortOf({ ports }: ImageConfig): number | undefined {
  return ports.length === 1 ? ports[0] : undefined;
}

/** The image's `STOPSIGNAL`, if it has one that is supported. */
export function stopSignalOf({ stopSignal }: ImageConfig): StopSignal | undefined {
  const given = stopSignal.toUpperCase();
  return STOP_SIGNALS.find((name) =>
    name === given || name === `SIG${given}` || SIGNAL_NUMBERS[name] === Number(given)
  );
}
