/**
 * The large layers of the container images in `catalog.ts`. `layers.sh` downloads packages to build
 * them, so it runs before the proof enters its isolated network. The result is cached.
 *
 * @module
 */
import { build, buildImages, cachePath, SERVER_IMAGE } from "../machines/images.ts";

const SCRIPT = "tests/prove/images/layers.sh";
const LAYERS = cachePath("layers", SCRIPT);

type LayerName =
  | "fpm"
  | "mariadb"
  | "miniflux"
  | "nginx"
  | "node22"
  | "node24"
  | "php"
  | "podman"
  | "postgres"
  | "python"
  | "rails"
  | "redis"
  | "s6";

/** Builds the layers, unless they are in the cache. */
export async function buildLayers(): Promise<void> {
  await buildImages();
  await build(LAYERS, `unshare --mount sh ${SCRIPT} "$1" ${SERVER_IMAGE}`);
}

/** The Debian base layer, as a tar archive. */
export function debian(): Uint8Array {
  return Deno.readFileSync(`${LAYERS}/debian.tar`);
}

/** The Debian base layer and the layer that adds `name`, as tar archives. */
export function debianWith(name: LayerName): Uint8Array[] {
  return [debian(), Deno.readFileSync(layerFile(name))];
}

/** The path of the tar archive that adds `name`. */
export function layerFile(name: LayerName): string {
  return `${LAYERS}/${name}.tar`;
}
