import { withoutSecrets } from "./environment.ts";
import { shellName } from "./guard.ts";
import type { Launch } from "./launch.ts";
import { shellQuoted } from "../../core/mod.ts";

/**
 * Prints the path of `env` if a signal is ignored or blocked, and `env` can reset it. The pattern
 * matches a mask without the signals 1 to 31; the C library reserves the next two for itself.
 */
const PROBE_SCRIPT = `PATH=/usr/bin:/bin:$PATH
grep -E '^Sig(Ign|Blk):' /proc/self/status | grep -qv '[08]0000000$' &&
  env --default-signal true && command -v env`;

/**
 * Keeps programs from inheriting ignored signals. A node that a script starts with `&` ignores
 * SIGQUIT, which may be a program's `stopSignal`. A shell can neither trap nor reset such a signal.
 */
export class DefaultSignals {
  /** The path of `env`; empty if no signal needs a reset, or `env` cannot reset signals. */
  readonly #envPath: string;

  /** Checks whether this process ignores or blocks signals. Throws if `sh` cannot be started. */
  constructor() {
    const options = { env: withoutSecrets, stdin: "null", stderr: "null" } as const;
    const { stdout } = new Deno.Command(shellName(), { args: ["-c", PROBE_SCRIPT], ...options })
      .outputSync();
    this.#envPath = new TextDecoder().decode(stdout).trim();
  }

  /**
   * Wraps a launch, whose command must start with a shell, so that all signals are reset first. The
   * wrapper uses `exec`, so the process id stays the same.
   */
  restore(launch: Launch): Launch {
    if (this.#envPath === "") return launch;
    const script = `exec ${shellQuoted(this.#envPath)} --default-signal "$@"`;
    const [shell = ""] = launch.command;
    return { ...launch, command: [shell, "-c", script, "signals", ...launch.command] };
  }
}
