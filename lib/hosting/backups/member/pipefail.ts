/**
 * Makes a volume's `backup` command, like `pg_dump | gzip`, fail when any stage of a pipeline does.
 * A shell reports only the last stage's status, so a failed dump would be stored as a good backup.
 *
 * `set -o pipefail` alone would break two kinds of correct script: those where a stage stops
 * reading early, and those with a search (`grep` or `diff`), for which status 1 is no error.
 * Searches are wrapped in a shell function that accepts that status. A script that cannot be
 * handled runs as it is, and the operator gets a note.
 */

/** The exit status after SIGPIPE: the next stage has stopped reading, as in `ls | head -1`. */
const BROKEN_PIPE = 141;
/** What the command prints first if no shell can check its pipelines. */
export const NO_PIPEFAIL = "the pipelines of its backup command are not checked: install bash";
const EARLY_CLOSE_NOTE = "the pipelines of its backup command are not checked, as one may close " +
  "early: move that one into a script file";

/** The usual causes of SIGPIPE. With `pipefail`, `if` and `&&` would take it for a failure. */
const EARLY_CLOSERS = [
  /(?:^|[\n;&({])\s*yes\b[^|;&]*\|/,
  /\|\s*(?:\S*\/)?(?:head|read|cmp)\b/,
  /\|\s*while\b.*\bbreak\b/s,
  /\|\s*(?:\S*\/)?[ef]?grep\b(?:[^|;&'"]|'[^']*'|"[^"]*")*\s-(?:[a-zA-Z]*[qml]|-quiet|-silent|-max-count)/,
  /\|\s*(?:\S*\/)?(?:sed\b[^|&]*(?<![A-Za-z_])q|[gm]?awk\b[^|]*exit|dd\b[^|;&]*count)\b/,
];

const QUOTED = /'[^']*'|"(?:\\.|[^"\\])*"|\\./.source;
const COMMAND_START = /(?<=(?:^|(?<!\\)[\n;&|(])\s*(?:(?:if|then|else|do|!|\{)\s+)*)/.source;
const UP_TO_PIPE = String.raw`(?=\s(?:${QUOTED}|\$\([^()]*\)|(?<=>)&|[^|;&()'"\\\n])*\|(?!\|))`;
/**
 * Group 1 is a `grep` or `diff` before a pipeline's last stage, whose status 1 is no error. The
 * other matches skip quoted text.
 */
const PIPED_SEARCH = new RegExp(
  String.raw`${QUOTED}|${COMMAND_START}((?:[\w/]*/)?(?:[efpz]?grep|diff))${UP_TO_PIPE}`,
  "gs",
);
/**
 * Scripts whose searches are not wrapped: they handle `pipefail` themselves, or have syntax that
 * `PIPED_SEARCH` would misread, such as here-documents and comments.
 */
const KEPT_AS_WRITTEN = /pipefail|<<|(?:^|[\s;])#|\bcase\s|\$\([^)]*"|`/;
const ANY_SEARCH = /(?:grep|diff)\s.*[^|]\|[^|]/s;
/** A piped search that `PIPED_SEARCH` has missed, for example after `xargs` or inside quotes. */
const UNWRAPPED_SEARCH = new RegExp(
  String.raw`(?<!muster_search [\w/]*|[\w.-])(?:[efpz]?grep|diff)${UP_TO_PIPE}`,
  "s",
);
const SEARCH_NOTE = "the pipelines of its backup command are not checked, as grep or diff " +
  "may exit with 1: move that one into a script file";
const SEARCH_FUNCTION = 'muster_search() { "$@" || [ $? = 1 ]; }; ';

/**
 * Turns on `pipefail`, and exits when a pipeline fails although its last stage succeeded, except by
 * SIGPIPE. Without that trap, the commands after a `;` would hide the failure.
 */
const BASH_PRELUDE = "set -Eo pipefail; " +
  `trap 'case $?:\${PIPESTATUS[*]} in ${BROKEN_PIPE}:*) ;; *" 0") exit ;; esac' ERR; `;

/**
 * Runs the script in a shell that has `pipefail`, which most versions of dash lack. When bash
 * replaces `sh`, it is set to behave alike: the same escapes in `echo`, and no brace expansion.
 */
const LAUNCHER = `prelude=$1 script=$2; shift 2
if [ -n "\${BASH_VERSION-}" ]; then exec "$0" -c "$prelude$script" "$@"; fi
if command -v bash >/dev/null; then
  if [ "$(echo '\\c')" = "" ]; then prelude="shopt -s xpg_echo; $prelude"; fi
  exec bash --norc +B -c "$prelude$script" "$@"
fi
if (set -o pipefail) 2>/dev/null; then exec "$0" -o pipefail -c "$script" "$@"; fi
echo "${NO_PIPEFAIL}"
exec "$0" -c "$script" "$@"`;

/**
 * Rewrites `sh -c SCRIPT` to check its pipelines. Other commands, and scripts without a pipe, are
 * returned unchanged. `note` is set if the script has pipelines that cannot be checked.
 */
export function withPipefail(
  words: readonly string[],
): { words: readonly string[]; note?: string } {
  const [shell = "", flag, script = "", name = shell, ...args] = words;
  const isPiped = /(?:^|\/)(?:ba)?sh$/.test(shell) && flag === "-c" && /[^|]\|[^|]/.test(script);
  if (!isPiped) return { words };
  if (EARLY_CLOSERS.some((pattern) => pattern.test(script))) {
    return { words, note: EARLY_CLOSE_NOTE };
  }
  const checked = withSearchesAllowed(script);
  if (checked === undefined) return { words, note: SEARCH_NOTE };
  return { words: [shell, "-c", LAUNCHER, shell, BASH_PRELUDE, checked, name, ...args] };
}

/** Wraps each piped search so that status 1 is a success. Returns `undefined` if it cannot. */
function withSearchesAllowed(script: string): string | undefined {
  if (KEPT_AS_WRITTEN.test(script)) return ANY_SEARCH.test(script) ? undefined : script;
  const wrapped = script.replace(
    PIPED_SEARCH,
    (text, search?: string) => search === undefined ? text : `muster_search ${search}`,
  );
  if (UNWRAPPED_SEARCH.test(wrapped)) return undefined;
  return wrapped === script ? script : SEARCH_FUNCTION + wrapped;
}
