/**
 * A service that calls another: thumbnails of many images at once, each by whichever worker of the
 * cluster has time.
 *
 *     muster serve album --concurrency 16 -- node album.mjs
 */
import { serve } from "@muster/muster";

/** An image that cannot be read has its reason in its place; all have the time of this call. */
function album({ images, size = 64 }, call) {
  return Promise.all(images.map(async (png) => {
    try {
      return await call.call("thumbnail", { png, size }, { idempotent: true });
    } catch ({ code, message }) {
      return { code, message };
    }
  }));
}

serve({ album });
