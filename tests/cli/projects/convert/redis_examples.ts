/** Builds a project whose service `cache` is a Redis with a volume. */
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import type { ImageConfig } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { bind, type Example, volume } from "./examples.ts";

/** The settings of the official image. */
export const OFFICIAL: Partial<ImageConfig> = {
  entrypoint: ["docker-entrypoint.sh"],
  cmd: ["redis-server"],
  workingDir: "/data",
  ports: [6379],
};

/** How it differs from the official image with a standby. */
export interface RedisService {
  service?: JsonObject;
  image?: Partial<ImageConfig>;
  /** The text of a mounted `/etc/redis.conf`. */
  conf?: string | undefined;
  standby?: boolean;
}

/** That project. */
export function redisExample(given: RedisService): Example {
  const { service, image = OFFICIAL, conf, standby = true } = given;
  const mounts = conf === undefined ? [] : [bind("conf", "/etc/redis.conf", { read_only: true })];
  const volumes = [volume("data", "/data"), ...mounts];
  return {
    services: { cache: { image: "redis", restart: "always", volumes, ...service } },
    options: { cache: standby ? { standby } : {} },
    images: { cache: image },
    paths: { conf: { kind: "file", text: conf ?? "" } },
  };
}
