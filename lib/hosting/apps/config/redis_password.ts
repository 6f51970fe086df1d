/** Finds where a Redis server's command has its password, for `backup_scripts/redis.sh`. */

/** The parts of a shell word. The script uses them too, so they are also valid for `grep -E`. */
const SUBSTITUTION = String.raw`\$\(([^()]|\([^()]*\))*\)`;
const DOUBLE_QUOTED = String.raw`"(\\.|${SUBSTITUTION}|\$[^("]|[^"$\\])*\$?"`;
const SINGLE_QUOTED = "'[^']*'";
const UNQUOTED = String.raw`\\.|[^ ;&|"'\\]`;
const FLAG = `--requirepass +(${DOUBLE_QUOTED}|${SINGLE_QUOTED}|${SUBSTITUTION}|${UNQUOTED})+`;
/** A Compose project stores a script that has a password as a secret, and runs it like this. */
const SECRET_SCRIPT = /\beval "\$\{?(\w+)\}?"$/;

/** Where the password may be. */
interface PasswordSources {
  /** The last `--requirepass` with its value, as shell code. */
  readonly flag?: string | undefined;
  /** The path of the configuration file. */
  readonly conf?: string | undefined;
  /** The variable that has the server's script. */
  readonly scriptVariable?: string | undefined;
  /** The arguments that may be secret, as variables, which no process list shows. */
  readonly env?: Record<string, string> | undefined;
}

/**
 * The script's last arguments, and the variables that the server's program needs for them.
 *
 * @param secrets the names in the program's `substitute`.
 */
export function redisPasswordArguments(
  words: readonly string[],
  secrets: readonly string[],
): { args: string[]; env: PasswordSources["env"] } {
  const { flag = "", conf = "", scriptVariable = "", env } = sourcesOf(words, secrets);
  return { args: [flag, conf, scriptVariable, FLAG], env };
}

function sourcesOf(words: readonly string[], secrets: readonly string[]): PasswordSources {
  const at = words.lastIndexOf("--requirepass");
  if (at !== -1) {
    const env = { MUSTER_BACKUP_PASSWORD: words[at + 1] ?? "" };
    return { flag: '--requirepass "$MUSTER_BACKUP_PASSWORD"', env };
  }
  // One word may have both the flag and the password, and a secret may stand for that word.
  const settings = words.filter((word) =>
    word.startsWith("--requirepass ") || secrets.some((name) => word === `\${${name}}`)
  );
  const text = words.filter((word) => !settings.includes(word)).join(" ");
  const flags = text.split("\n").flatMap((line) => line.match(new RegExp(FLAG, "g")) ?? []);
  return {
    // An argument that equals one of the program's would get its secrets substituted.
    flag: flags.findLast((flag) => !words.includes(flag)),
    conf: text.split(/\s/).findLast((word) =>
      word.endsWith(".conf") && !secrets.some((name) => word.includes(`\${${name}}`))
    ),
    scriptVariable: SECRET_SCRIPT.exec(text)?.[1],
    env: settings.length > 0 ? { MUSTER_BACKUP_FLAGS: settings.join("\n") } : undefined,
  };
}
