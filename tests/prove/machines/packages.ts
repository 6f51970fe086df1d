/**
 * The package of this working tree, and altered copies. Each is built once for all scenarios.
 *
 * @module
 */
import { createHash } from "node:crypto";
import { VERSION } from "../../../lib/base/core/mod.ts";
import { RELEASE_IMAGE, REPOSITORY } from "./images.ts";
import type { Laptop } from "./laptop.ts";
import { sh } from "./shell.ts";

const DIRECTORY = "/run/packages";

/** A line for the top of `bin/muster`. The unit's first argument is `--data`. */
const VARIANTS = {
  current: "",
  next: ":",
  /** Like a build for another system. */
  unusable: "exit 126",
  exits: 'if [ "$1" = --data ]; then echo This build is broken >&2; exit 1; fi',
  hangs: 'if [ "$1" = --data ]; then exec sleep infinity; fi',
  /** It claims to be two minor versions ahead. */
  distant: ":",
};

/** A kind of package. `released` is the last release. */
export type Variant = keyof typeof VARIANTS | "released";

/** Returns the path of a package. */
export async function buildPackage(variant: Variant): Promise<string> {
  if (variant === "released") return `${RELEASE_IMAGE}/muster.tar.gz`;
  const file = `${DIRECTORY}/${variant}.tar.gz`;
  const once = `mkdir -p ${file}.d; cd ${file}.d; exec 9< .; flock 9; [ ! -e ${file} ] || exit 0`;
  if (variant === "current") {
    const script = `${once}; "$1" task -c "$2/deno.json" tarball --output $PWD; mv *.gz ${file}`;
    await sh(script, Deno.execPath(), REPOSITORY);
    return file;
  }
  const [major, minor] = VERSION.split(".");
  const version = variant === "distant" ? `${major}.${Number(minor) + 2}.0` : VERSION;
  const hash = createHash("sha256").update(variant).digest("hex").slice(0, 12);
  await sh(
    `${once}; tar -xzf "$1"; sed -i "1a $2" */bin/muster
    sed -i -E 's/${VERSION}/${version}/g; s/-[0-9a-f]{12}/-${hash}/' */build.json
    tar -c * | gzip -1 > ${file}; rm -r ${file}.d/*`,
    await buildPackage("current"),
    VARIANTS[variant],
  );
  return file;
}

/** Copies a package to a laptop, and returns the flag that names it. */
export async function packageFor(laptop: Laptop, variant: Variant = "current"): Promise<string> {
  const path = `/srv/${variant}.tar.gz`;
  await sh(`install -m 644 ${await buildPackage(variant)} ${laptop.machine.root}${path}`);
  return `--package ${path}`;
}

/** Unpacks the last release on a laptop, and returns its command. */
export async function installRelease(
  laptop: Laptop,
): Promise<string> {
  await packageFor(laptop, "released");
  await laptop.run("mkdir ~/old; tar -xzf /srv/released.tar.gz -C ~/old --strip-components=1");
  return "~/old/bin/muster";
}
