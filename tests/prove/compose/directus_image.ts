/** The container image of Directus. Like the official one, it migrates, and then runs pm2. */
import { layer, type TestImage } from "../../support/images.ts";
import { PATH } from "../images/catalog.ts";
import { debian } from "../images/layers.ts";
import { build, cachePath } from "../machines/images.ts";

const SCRIPT = "tests/prove/compose/directus_layer.sh";
const LAYER = cachePath("directus", SCRIPT);

const PM2_SETTINGS = `module.exports = [{
  name: "directus",
  script: "node_modules/directus/cli.js",
  args: ["start"],
  exec_mode: "cluster",
  instances: 1,
  wait_ready: true,
  autorestart: false,
}];
`;

/** Builds the large layer, unless it is in the cache. This needs the network. */
export function buildDirectusLayer(): Promise<void> {
  return build(LAYER, `sh ${SCRIPT} "$1"`);
}

export function directus(): TestImage {
  const topLayer = layer([
    { path: "directus/", uid: 1_000 },
    { path: "directus/ecosystem.config.cjs", contents: PM2_SETTINGS },
  ]);
  return {
    layers: [debian(), Deno.readFileSync(`${LAYER}/directus.tar`), topLayer],
    config: {
      Env: [`${PATH}:/directus/node_modules/.bin`, "HOME=/directus", "NODE_ENV=production"],
      User: "1000:1000",
      WorkingDir: "/directus",
      Cmd: ["/bin/sh", "-c", "directus bootstrap && pm2-runtime start ecosystem.config.cjs;"],
      ExposedPorts: { "8055/tcp": {} },
    },
  };
}
