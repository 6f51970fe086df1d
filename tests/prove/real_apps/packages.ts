/**
 * Installs the third-party software. This is the only step that uses the machine's network.
 *
 * @module
 */
import { existsSync } from "node:fs";
import { outputOf } from "../../support/output_of.ts";
import { lockFile } from "../machines/shell.ts";

/** Holds the software that is not Debian's. */
export const TOOLCHAIN = new URL("../../../.toolchain", import.meta.url).pathname;
const GITEA = `${TOOLCHAIN}/gitea`;
/** A newer restic than Debian's, and servers for its repositories. */
export const BACKUP_TOOLS = `${TOOLCHAIN}/backups`;
/** An older PostgreSQL than `muster postgres` runs. */
export const OLD_POSTGRES = `${TOOLCHAIN}/postgresql13`;
/** Proofs that run side by side take turns to install. */
const INSTALL_LOCK = `${TOOLCHAIN}/install.lock`;
const CONDA = "micromamba create -y -q --override-channels -c conda-forge";
const DEBIAN_PACKAGES = [
  ...["redmine", "redmine-sqlite", "puma", "sqlite3"],
  ...["bubblewrap", "pebble", "postgresql", "python3-psycopg2"],
  ...["python3-django", "python3-gunicorn", "python3-venv", "python3-whitenoise"],
];
const NPM_PROJECTS = {
  site: { "next": "16.5.3", "react": "19.3.1", "react-dom": "19.3.1" },
  chat: { "socket.io": "4.8.4" },
  jobs: { "bullmq": "6.9.0", "ioredis": "6.2.0" },
};

/** Has npm's `cache`, and a directory with each project's `package.json` and lock file. */
export const NPM = `${TOOLCHAIN}/real-apps-npm`;
/** A `PATH` with Debian's Python and Ruby, and Gitea. */
export const PACKAGES_PATH = `/usr/sbin:/usr/bin:/sbin:/bin:${GITEA}/bin`;

/** Installs what is missing: Debian's packages on this machine, and Gitea in `.toolchain`. */
export async function installPackages(): Promise<void> {
  await installDebian(DEBIAN_PACKAGES);
  await installGitea();
}

/** Installs Gitea in `.toolchain`, unless it is there. */
export function installGitea(): Promise<void> {
  return installConda("gitea=1.25", GITEA, "gitea");
}

/** Installs Debian's restic and sshd, and {@link BACKUP_TOOLS}. */
export async function installBackupPackages(): Promise<void> {
  await installDebian(["restic", "openssh-server"]);
  await installConda("restic=0.18 seaweedfs=4.18 rclone", BACKUP_TOOLS, "weed");
}

/**
 * Installs Django and Redmine with their drivers for PostgreSQL, PostGIS and {@link OLD_POSTGRES}.
 */
export async function installDumpPackages(): Promise<void> {
  await installDebian([
    ...DEBIAN_PACKAGES,
    "postgresql-15-postgis-3",
    "python3-dj-database-url",
    "ruby-pg",
  ]);
  await installConda("postgresql=13", OLD_POSTGRES, "postgres");
}

/** Installs Chromium, Next.js and Socket.IO. */
export async function installBrowserPackages(): Promise<void> {
  await installDebian(["bubblewrap", "chromium-headless-shell"]);
  await fillNpmCache(["site", "chat"]);
}

/** Installs Redis, Celery, Rails with Sidekiq, and BullMQ. */
export async function installWorkerPackages(): Promise<void> {
  await installDebian([
    ...DEBIAN_PACKAGES,
    "python3-celery",
    "python3-redis",
    "redis-server",
    "rsync",
    "ruby-sidekiq",
  ]);
  await fillNpmCache(["jobs"]);
}

/** Fills the cache from which the hosts run `npm ci`. No package is run. */
async function fillNpmCache(projects: readonly (keyof typeof NPM_PROJECTS)[]): Promise<void> {
  for (const name of projects) {
    const dependencies = NPM_PROJECTS[name];
    Deno.mkdirSync(`${NPM}/${name}`, { recursive: true });
    Deno.writeTextFileSync(`${NPM}/${name}/package.json`, JSON.stringify({ name, dependencies }));
    await run(
      "npm install --ignore-scripts --no-audit --omit-lockfile-registry-resolved=false",
      ...["--prefix", `${NPM}/${name}`, "--cache", `${NPM}/cache`],
    );
  }
}

async function installConda(packages: string, prefix: string, program: string): Promise<void> {
  using _lock = await lockFile(INSTALL_LOCK);
  if (!existsSync(`${prefix}/bin/${program}`)) await run(`${CONDA} ${packages} -p`, prefix);
}

async function installDebian(packages: readonly string[]): Promise<void> {
  using _lock = await lockFile(INSTALL_LOCK);
  const apt = "apt-get -qq -o DPkg::Lock::Timeout=300";
  const install = `${apt} install --no-install-recommends`;
  if (/^Inst /m.test(await run(`${install} --simulate`, ...packages))) {
    await run(`${install} --download-only`, ...packages);
    // Redmine's package runs Redmine while it is configured.
    await run(`unshare --net ${install}`, ...packages);
  }
}

function run(words: string, ...more: string[]): Promise<string> {
  return outputOf([...words.split(" "), ...more], "/", { DEBIAN_FRONTEND: "noninteractive" });
}
