/**
 * The file systems of the machines. They need the network, so they are built first, and cached.
 * As a script, it builds them and this tree's bundle ahead of a proof.
 *
 * @module
 */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { LAST_RELEASE } from "../../support/release.ts";
import { cachedServerBundle } from "../../../scripts/package/server_bundle.ts";
import { lockFile, sh } from "./shell.ts";

/** The unprivileged user of this machine that is root in the lab's machines. */
export const ROOT_ID = 1_900_000_000;
/** The same for their user `admin`. */
export const ADMIN_ID = ROOT_ID + 1_000;
export const REPOSITORY = fileURLToPath(new URL("../../..", import.meta.url));

const CACHE = Deno.env.get("MUSTER_PROVE_CACHE") ?? "/var/tmp/muster-prove-machines";
const IMAGE_SCRIPT = "tests/prove/machines/image.sh";

/** Debian with systemd, sshd and sudo. */
export const SERVER_IMAGE = cachePath("server", IMAGE_SCRIPT);
/** A layer over it: Node.js, and what a laptop would download from the npm registry. */
export const LAPTOP_IMAGE = cachePath(`laptop-${Deno.version.deno}`, "deno.lock");

/** The files that `with_uutils.sh` has unpacked, if the proof runs under that script. */
const UUTILS = Deno.env.get("MUSTER_PROVE_UUTILS");
const UUTILS_IMAGE = cachePath("uutils", "tests/prove/support/with_uutils.sh");
/** The layers of a server, from the top. */
export const SERVER_LAYERS = UUTILS ? [UUTILS_IMAGE, SERVER_IMAGE] : [SERVER_IMAGE];

/** The directory with the server package of the last release, as `muster.tar.gz`. */
export const RELEASE_IMAGE = `${CACHE}/release-${LAST_RELEASE}`;

/** Builds the images that are not in the cache. */
export async function buildImages(): Promise<void> {
  await build(SERVER_IMAGE, `unshare --mount sh ${IMAGE_SCRIPT} "$1" ${ROOT_ID}`);
  if (UUTILS) {
    await build(UUTILS_IMAGE, `cp -a ${UUTILS}/usr "$1"; chown -hR ${ROOT_ID}:${ROOT_ID} "$1"`);
  }
  await build(
    LAPTOP_IMAGE,
    `home=$1/home/admin prefix=$1/usr/local
    mkdir -p "$home" "$prefix/bin" "$prefix/lib/node_modules"
    cp "$(node -p process.execPath)" "$prefix/bin"
    cp -rL "$(dirname "$(realpath "$(command -v npx)")")/.." "$prefix/lib/node_modules/npm"
    for name in npm npx; do ln -s ../lib/node_modules/npm/bin/$name-cli.js "$prefix/bin/$name"; done
    printf 'offline=true\nregistry=%s\n' "$(npm config get registry)" > "$home/.npmrc"
    export npm_config_cache="$home/.npm" DENO_DIR="$home/.cache/deno"
    npx -y deno@${Deno.version.deno} cache main.ts scripts/package/*.ts
    npx -y deno@${Deno.version.deno} eval "
      import { buildServerBundle } from './scripts/package/server_bundle.ts';
      await buildServerBundle(Deno.args[0])" "$1/bundle"
    rm -r "$1/bundle"
    chown -hR ${ROOT_ID}:${ROOT_ID} "$1"
    chown -hR ${ADMIN_ID}:${ADMIN_ID} "$home"`,
  );
  await build(
    RELEASE_IMAGE,
    `git clone -qsn . "$1/source"; cd "$1/source"; git checkout -q ${LAST_RELEASE}
    "${Deno.execPath()}" task tarball
    mv dist/*.tar.gz ../muster.tar.gz; rm -rf "$1/source"`,
  );
}

/** Builds the bundle of `packages.ts`, once for all the proofs that run side by side. */
export async function buildBundle(): Promise<void> {
  using _lock = await lockFile(`${REPOSITORY}/.toolchain/bundle.lock`);
  await cachedServerBundle();
}

/** The cache path of an image. It has a hash of the file `input`, so an edit causes a rebuild. */
export function cachePath(name: string, input: string): string {
  const hash = createHash("sha256").update(Deno.readFileSync(`${REPOSITORY}/${input}`));
  return `${CACHE}/${name}-${hash.digest("hex").slice(0, 12)}`;
}

/** Runs a script that fills the directory `$1`, unless the cache has it. */
export async function build(image: string, script: string): Promise<void> {
  // Another proof may be building the same image.
  using _lock = await lockFile(`${image}.lock`);
  if (existsSync(image)) return;
  console.log(`Building ${image}`);
  const steps = `rm -rf "$1"; mkdir -p "$1"; cd "$2"\n${script}`;
  await sh(steps, `${image}.partial`, REPOSITORY);
  await Deno.rename(`${image}.partial`, image);
}

if (import.meta.main) {
  await buildImages();
  await buildBundle();
}
