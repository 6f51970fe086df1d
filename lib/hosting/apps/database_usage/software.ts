/** Lists what a host has installed for `muster postgres`. */
import type { HostSoftware } from "../protocol/mod.ts";

/** Prints a line for each major version, followed by its extensions, and one for Patroni. */
const SCRIPT = `
for server in /usr/lib/postgresql/*/bin/postgres; do
  home=\${server%/bin/postgres}
  major=\${home##*/}
  test -x "$server" || continue
  echo "$major" $(ls "/usr/share/postgresql/$major/extension" "$home/share/extension" |
    sed -n '/--/d; s/[.]control$//p')
done
/usr/bin/python3 -Bc 'import etcd, psycopg2, patroni.version as v; print("patroni", v.__version__)'
exit 0`;

/** The command whose output {@linkcode readSoftware} reads. */
export const LIST_SOFTWARE: readonly string[] = ["/bin/sh", "-c", SCRIPT];

/** Reads that output. */
export function readSoftware(output: string): HostSoftware {
  const majors: Record<string, string[]> = {};
  let patroni: string | null = null;
  for (const line of output.split("\n")) {
    const [name = "", ...words] = line.split(" ");
    if (name === "patroni") patroni = words[0] ?? null;
    else if (/^\d+$/.test(name)) majors[name] = words;
  }
  return { majors, patroni };
}
