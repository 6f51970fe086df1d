import { withoutSecrets } from "./environment.ts";
import { shellName } from "./guard.ts";
import type { Launch } from "./launch.ts";
import { shellQuoted } from "./shell_words.ts";

/** Prints the path of `env` if it finds signals that are ignored or blocked, as GNU's can. */
const SURVEY = `PATH=/usr/bin:/bin:$PATH
listed=$(env --list-signal-handling true 2>&1) && [ -n "$listed" ] && command -v env`;

/**
 * Keeps programs from inheriting ignored signals. A node that a script starts with `&` ignores
 * SIGQUIT, which may be a program's `stopSignal`. A shell can neither trap nor reset such a signal.
 */
export class DefaultSignals {
  /** Empty if there is nothing to reset, or no way to do it. */
  readonly #env: string;

  /** Looks at this machine and process. Throws if `sh` cannot be started. */
  constructor() {
    const options = { env: withoutSecrets, stdin: "null", stderr: "null" } as const;
    const { stdout } = new Deno.Command(shellName(), { args: ["-c", SURVEY], ...options })
      .outputSync();
    this.#env = new TextDecoder().decode(stdout).trim();
  }

  /** The same launch of a gate or a sandbox, with default signals. It keeps its process id. */
  restore(launch: Launch): Launch {
    if (this.#env === "") return launch;
    const script = `exec ${shellQuoted(this.#env)} --default-signal "$@"`;
    const [shell = ""] = launch.command;
    return { ...launch, command: [shell, "-c", script, "signals", ...launch.command] };
  }
}
