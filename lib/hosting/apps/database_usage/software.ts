/** Lists what a host has installed for `muster postgres`. */
import type { HostSoftware } from "../protocol/mod.ts";

/**
 * Prints a line for each major version, followed by its extensions, and one for Patroni. It also
 * tries each argument as a setting: `postgres` checks those before it looks for its directory.
 */
const SCRIPT = `
for server in /usr/lib/postgresql/*/bin/postgres; do
  home=\${server%/bin/postgres}
  major=\${home##*/}
  test -x "$server" || continue
  echo "$major" $(ls "/usr/share/postgresql/$major/extension" "$home/share/extension" |
    sed -n '/--/d; s/[.]control$//p')
  for setting; do
    env -i "$server" -C port "--$setting" -D /nonexistent 2>&1 | grep -q FATAL: &&
      echo rejected "$major" "\${setting%%=*}"
  done
done
/usr/bin/python3 -Bc 'import etcd, psycopg2, patroni.version as v; print("patroni", v.__version__)'
exit 0`;

/** The command whose output {@linkcode readSoftware} reads. Each `NAME=VALUE` may follow. */
export const LIST_SOFTWARE: readonly string[] = ["/bin/sh", "-c", SCRIPT, "sh"];

/** Reads that output. */
export function readSoftware(output: string): HostSoftware {
  const majors: Record<string, string[]> = {};
  const rejected: Record<string, string[]> = {};
  let patroni: string | null = null;
  for (const line of output.split("\n")) {
    const [name = "", ...words] = line.split(" ");
    if (name === "patroni") patroni = words[0] ?? null;
    else if (name === "rejected") (rejected[words[0] ?? ""] ??= []).push(words[1] ?? "");
    else if (/^\d+$/.test(name)) majors[name] = words;
  }
  return { majors, patroni, rejected };
}
