/** Each Debian package that the shop needs, with a command that succeeds if it is installed. */
const PROBES: Readonly<Record<string, string>> = {
  postgresql: "command -v initdb || ls /usr/lib/postgresql/*/bin/initdb",
  "mariadb-server": "command -v mariadb-install-db",
  "golang-go": "command -v go",
  "golang-github-go-sql-driver-mysql-dev": "cd stock && go list github.com/go-sql-driver/mysql",
};

/** Finds a Python that has the driver, and names the packages that are missing. */
export function checkRequirements(): { python: string; missing: string[] } {
  const missing = Object.entries(PROBES).flatMap(([name, probe]) => succeeds(probe) ? [] : name);
  const python = ["python3", "/usr/bin/python3"]
    .find((each) => succeeds(`${each} -c 'import psycopg_pool'`)) ?? "";
  if (python === "") missing.push("python3-psycopg", "python3-psycopg-pool");
  return { python, missing };
}

function succeeds(script: string): boolean {
  const cwd = new URL(".", import.meta.url);
  return new Deno.Command("/bin/sh", { args: ["-c", script], cwd }).outputSync().success;
}
