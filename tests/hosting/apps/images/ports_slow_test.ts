import { installedMain } from "../../../../scripts/package/installed.ts";
import { hasCommands } from "../../../support/images.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { outputOf } from "../../../support/output_of.ts";
import { NEEDS_IMAGES } from "./needs.ts";

const SCRIPT = new URL("ports_scenario.ts", import.meta.url).pathname;
const CONFIG = new URL("../../../../deno.json", import.meta.url).pathname;
/** Published ports stay in a network of their own, and the nodes end with the script. */
const ISOLATED = [
  ["unshare", "-rnpf", "--kill-child", "--mount-proc"],
  ["sh", "-c", 'ip link set lo up && ip address add 192.0.2.1 dev lo && "$@"', "sh"],
  ["unshare", "--map-user=1000", "--map-group=1000"],
].flat();

Deno.test("ports are published, and a program behind nginx is replaced without a failed request", {
  ignore: NEEDS_IMAGES.ignore || !hasCommands("nft", "/usr/sbin/nginx"),
}, async () => {
  const deno = [Deno.execPath(), "run", "-A", "--no-check", "--config", CONFIG];
  const command = [...ISOLATED, ...deno, SCRIPT, await installedMain()];
  await inFolder(async (folder) => console.log(await outputOf(command, folder)));
});
