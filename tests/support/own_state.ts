/**
 * Keeps the nodes that tests, proofs and benchmarks start out of the user's state directory. Once
 * this module is loaded, child processes inherit one that cannot be created. A node without `--data`
 * then stays in memory, unless it is given `ownState`.
 */
Deno.env.set("XDG_STATE_HOME", "/dev/null/state");

/** The variables that put nodes' default data directories under `directory`. */
export function ownState(directory: string): Record<string, string> {
  return { XDG_STATE_HOME: `${directory}/.state` };
}
