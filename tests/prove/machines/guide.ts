/**
 * Extracts the production setup without Compose from `docs/machines.md` and runs it, so that
 * `database_machines.ts` tests the commands that users will copy.
 *
 * @module
 */
import { assert, assertMatch } from "@std/assert";
import { httpsSite } from "./https.ts";
import { REPOSITORY } from "./images.ts";
import type { Laptop } from "./laptop.ts";
import type { Machine } from "./machine.ts";
import { sh } from "./shell.ts";
import type { Site } from "./site.ts";

const DOMAIN = "shop.example.com";

/** What the lab has in place of S3 and a chat service. */
export interface StandIns {
  /** The arguments of `muster backups setup`. */
  readonly repository: string;
  readonly password: string;
  readonly webhookUrl: string;
}

/**
 * Runs the guide's commands, with the shop's domain pointed at `server`. Returns the shop's port,
 * domain and root certificate.
 */
export async function followGuide(
  laptop: Laptop,
  server: Machine,
  { repository, password, webhookUrl }: StandIns,
): Promise<Site> {
  const { site, certsSetup } = await httpsSite(laptop, server, [DOMAIN]);
  laptop.machine.write("/srv/services.json", guideBlock("json"));
  await laptop.run("cp -r scripts/examples/shop .; cp /srv/services.json shop");
  const commands = guideBlock("sh tested-by=tests/prove/database_machines.ts")
    .replace(/certs setup .*/, certsSetup)
    .replace(/(muster backups setup) \S+/, `RESTIC_PASSWORD=${password} $1 ${repository}`)
    .replace("muster alerts add", `echo ${webhookUrl} | $&`);
  for (const command of commands.split("\n")) await laptop.run(command);
  return site;
}

/** Places an order in the example shop through each server, and checks the reply. */
export async function placeOrders(
  { port, rootFile }: Site,
  servers: readonly Machine[],
): Promise<void> {
  const curl = "curl -fsS -m 30 --noproxy '*' -d 'customer=ada&quantity=2'";
  for (const { address } of servers) {
    const target = rootFile === undefined
      ? `http://${address}:${port}/`
      : `--cacert ${rootFile} --connect-to ::${address}:${port} https://${DOMAIN}/`;
    assertMatch(await sh(`${curl} ${target}`), /ada would cost 10/);
  }
}

/** The contents of the guide's first code block whose opening fence is followed by `info`. */
function guideBlock(info: string): string {
  const blocks = Deno.readTextFileSync(`${REPOSITORY}/docs/machines.md`).split("```");
  const block = blocks.find((each) => each.startsWith(`${info}\n`));
  assert(block !== undefined, `The guide has no block marked "${info}"`);
  return block.slice(info.length).trim();
}
