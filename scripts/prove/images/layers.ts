/**
 * The large layers of the test images. They need the network, so they are built first, and cached.
 *
 * @module
 */
import { build, buildImages, cachePath, SERVER_IMAGE } from "../machines/images.ts";

const SCRIPT = "scripts/prove/images/layers.sh";
const LAYERS = cachePath("layers", SCRIPT);

/** Builds them, unless they are in the cache. */
export async function buildLayers(): Promise<void> {
  await buildImages();
  await build(LAYERS, `unshare --mount sh ${SCRIPT} "$1" ${SERVER_IMAGE}`);
}

/** Debian, and a layer over it, as tar archives. */
export function debianWith(
  name: "node22" | "node24" | "nginx" | "php" | "postgres" | "rails",
): Uint8Array[] {
  return ["debian", name].map((each) => Deno.readFileSync(`${LAYERS}/${each}.tar`));
}
