/**
 * Installs the third-party software. This is the only step that uses the machine's network.
 *
 * @module
 */
import { existsSync } from "node:fs";
import { outputOf } from "../../../tests/support/npm_package.ts";

const GITEA = new URL("../../../.toolchain/gitea", import.meta.url).pathname;
const DEBIAN_PACKAGES = [
  ...["redmine", "redmine-sqlite", "puma", "sqlite3"],
  ...["python3-django", "python3-gunicorn", "python3-venv", "python3-whitenoise"],
];

/** A `PATH` with Debian's Python and Ruby, and Gitea. */
export const PACKAGES_PATH = `/usr/sbin:/usr/bin:/sbin:/bin:${GITEA}/bin`;

/** Installs what is missing: Debian's packages on this machine, and Gitea in `.toolchain`. */
export async function installPackages(): Promise<void> {
  const apt = "apt-get -qq -o DPkg::Lock::Timeout=300";
  const install = `${apt} install --no-install-recommends`;
  if (/^Inst /m.test(await run(`${install} --simulate`, ...DEBIAN_PACKAGES))) {
    await run(`${install} --download-only`, ...DEBIAN_PACKAGES);
    // Redmine's package runs Redmine while it is configured.
    await run(`unshare --net ${install}`, ...DEBIAN_PACKAGES);
  }
  if (!existsSync(`${GITEA}/bin/gitea`)) {
    await run("micromamba create -y -q --override-channels -c conda-forge gitea=1.25 -p", GITEA);
  }
}

function run(words: string, ...more: string[]): Promise<string> {
  return outputOf([...words.split(" "), ...more], "/", { DEBIAN_FRONTEND: "noninteractive" });
}
