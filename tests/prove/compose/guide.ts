import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { examplesOf } from "../../support/manual_examples.ts";
import { postgres } from "../images/catalog.ts";
import type { Fleet } from "../images/fleet.ts";
import { httpsSite } from "../machines/https.ts";
import { REPOSITORY } from "../machines/images.ts";
import { until } from "../machines/shell.ts";
import { awaitRounds, listVolumes } from "../machines/volumes.ts";
import { notes } from "./catalog.ts";
import { createProject, setUpServers, withoutRestarts, workersOn } from "./projects.ts";
import { notesAt, request, Visitor } from "./visitor.ts";

const DOMAIN = "shop.example.com";
const OTHER_DOMAIN = "staging.example.com";
const DEPLOY = "muster deploy compose.yaml -f production.yaml";

/** Follows `docs/compose.md`. It uses each code block in turn, and does what the prose says. */
export async function proveGuide(fleet: Fleet): Promise<void> {
  const { lab, laptop } = fleet;
  const blocks = examplesOf(Deno.readTextFileSync(`${REPOSITORY}/docs/compose.md`));
  const servers = await setUpServers(fleet);
  const { site, certsSetup } = await httpsSite(laptop, servers[0], [DOMAIN, OTHER_DOMAIN]);
  const visitor = new Visitor(notesAt(site));
  fleet.push("library/postgres:17", postgres());
  for (const version of ["1.4", "1.5"]) fleet.push(`acme/shop:${version}`, notes(version));
  await createProject(laptop, "shop");

  await deploy();
  await change();
  await replicateDatabase();
  await startNewProject();
  assertEquals(blocks, [], "The guide has further blocks");

  async function deploy(): Promise<void> {
    saveBlock("compose.yaml");
    saveBlock("production.yaml");
    await run("echo '  db: { replicated: false }' >> production.yaml");
    await run(`muster ${certsSetup}`);
    await runBlock();
    await visitor.check(servers);
    assertEquals((await awaitRounds(laptop)).length, 2);
    lab.passed("each server accepts notes over HTTPS, and both volumes have a standby");
  }

  async function change(): Promise<void> {
    await run("sed -i s/shop:1.4/shop:1.5/ compose.yaml");
    await withoutRestarts(servers, "databases", () => run(DEPLOY));
    assertEquals(await request(servers[0], site, "/"), "1.5");
    await run("sed s/data:/rows:/ compose.yaml > renamed.yaml");
    await laptop.refused(
      "cd /srv/shop; muster deploy renamed.yaml -f production.yaml",
      /name: data/,
    );
    await runBlock();
    await until(async () => assertEquals(await workersOn(servers, "all"), []));
    await run(`${DEPLOY} --pull`);
    await visitor.check(servers);
    lab.passed("the notes outlast a new image, a refused rename, a rollback and an undeploy");
  }

  async function replicateDatabase(): Promise<void> {
    await run("sed -i /replicated/d production.yaml");
    const advice = await laptop.refused(`cd /srv/shop; ${DEPLOY}`);
    const install = /muster machine (upgrade --install [\w,-]+)/.exec(advice)?.[1];
    assert(install, advice);
    await fleet.machine(install);
    assertMatch(await run(DEPLOY), /^The site may pause.*loses no commit/s);
    await visitor.check(servers);
    assertNotMatch(await run("muster ps --project shop"), /(?<!pg-)shop-db/);
    assert((await listVolumes(laptop)).some(({ app }) => app === "shop-db"));
    lab.passed("muster postgres has replaced the database with every note; the old volume stays");
  }

  async function startNewProject(): Promise<void> {
    await run(`sed -i s/${DOMAIN}/${OTHER_DOMAIN}/ production.yaml`);
    await run(`${DEPLOY} --project staging`);
    await new Visitor(notesAt({ ...site, hosts: [OTHER_DOMAIN] })).check(servers);
    await visitor.check(servers);
    lab.passed("a new project with another domain starts on muster postgres");
  }

  function nextBlock(): string {
    const block = blocks.shift();
    assert(block, "The guide has too few blocks");
    return block.text;
  }

  function saveBlock(file: string): void {
    laptop.machine.write(`/srv/shop/${file}`, nextBlock());
  }

  async function runBlock(): Promise<void> {
    for (const command of nextBlock().trim().split("\n")) await run(command);
  }

  function run(command: string): Promise<string> {
    return laptop.run(`cd /srv/shop; ${command}`);
  }
}
