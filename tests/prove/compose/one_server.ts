/**
 * Follows "Go to production" in the README with Directus, from one server to three with a
 * replicated database. Then come power cuts, mistakes and the commands for a whole project.
 *
 * @module
 */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { examplesOf } from "../../support/manual_examples.ts";
import type { Fleet } from "../images/fleet.ts";
import { CommandLineWatch } from "../machines/command_line_watch.ts";
import { httpsSite } from "../machines/https.ts";
import { REPOSITORY } from "../machines/images.ts";
import type { Machine } from "../machines/machine.ts";
import { settledPrimary } from "../machines/observe.ts";
import { until } from "../machines/shell.ts";
import { awaitRounds } from "../machines/volumes.ts";
import { Editors } from "./directus_editors.ts";
import { describe, longestGapMs, RETURN_MS, secondsOf } from "./power_cuts.ts";
import {
  assertNoPasswordShown,
  awaitNoProblem,
  copyStack,
  PASSWORD,
  workersOn,
} from "./projects.ts";
import { DIRECTUS } from "./stacks.ts";

const SERVER = "pg-shop-db";
const DEPLOY = "muster deploy compose.yaml -f production.yaml";
const SQL = `muster postgres shell ${SERVER} content -- -Atc`;
const WITH_STANDBY = ["shop-app", "shop-redis"];

/** Proves that the README's path works, and that it ends with a site that loses no write. */
export async function proveOneServer(fleet: Fleet): Promise<void> {
  const { lab, laptop } = fleet;
  const blocks = examplesOf(Deno.readTextFileSync(`${REPOSITORY}/README.md`))
    .filter(({ path }) => path === "tests/prove/compose.ts").map(({ text }) => text.trim());
  const [ada, nas] = await Promise.all([fleet.server("ada"), lab.server("nas")]);
  const servers = [ada];
  const { site, certsSetup } = await httpsSite(laptop, ada, ["shop.example.com"]);
  for (const [name, build] of Object.entries(DIRECTUS.images)) fleet.push(name, build());
  await copyStack(laptop, { ...DIRECTUS, name: "shop" });
  using commandLines = await CommandLineWatch.start(PASSWORD, "password-00000000");
  await using editors = new Editors([ada], site);

  await startOnOneServer();
  await growToThree();
  await checkProtection();
  for (const server of servers) await cutPower(server);
  await undoDelete();
  await restoreProject();
  await stopAndStart();
  await deployWithToken();
  assertEquals([...commandLines.matches], []);
  await run("muster logs --project shop --lines 5000; muster releases --project shop --json");
  await assertNoPasswordShown(lab);
  lab.passed("no password is in a sampled command line, Muster's output, a log, or a node's file");

  async function startOnOneServer(): Promise<void> {
    assertEquals(await followReadme(), 4);
    await editors.start(ada);
    await checkWrites();
    await awaitNoProblem(laptop);
    lab.passed("after 4 commands, one server takes rows and uploads over HTTPS, with no problem");
  }

  async function growToThree(): Promise<void> {
    servers.push(...await Promise.all([fleet.server("grace"), fleet.server("alan")]));
    const startedAt = performance.now();
    assertEquals(await followReadme(), 2);
    const estimate = /may pause for about [^:]+/.exec(laptop.history.at(-1)!.text)?.[0];
    assert(estimate, "The plan has no estimate");
    editors.servers = servers;
    await checkWrites();
    await settledPrimary(laptop, servers, SERVER);
    lab.passed(`2 commands move the data. The plan: it ${estimate}. ${pauseSince(startedAt)}`);
  }

  /** The README's file names no Redis, whose image has a volume. */
  async function checkProtection(): Promise<void> {
    const plan = await run(`${DEPLOY} --dry-run 2>&1`);
    assertMatch(plan, /^app: Responses wait for a standby/m);
    assertMatch(plan, /^redis: An asynchronous standby/m);
    await awaitRounds(laptop, WITH_STANDBY);
    // A scheduled backup may have met a deploy, and then says so until the next one.
    await laptop.backUp();
    await awaitNoProblem(laptop);
  }

  /** The host stays away until the others take writes. No write may be lost. */
  async function cutPower(lost: Machine): Promise<void> {
    const primary = await settledPrimary(laptop, servers, SERVER);
    await awaitRounds(laptop, WITH_STANDBY);
    editors.servers = servers.filter((each) => each !== lost);
    const heal = lab.network.cut(lost.address);
    const cutAt = performance.now();
    await lost.powerOff();
    await editors.awaitWrites(RETURN_MS);
    heal();
    await lost.boot();
    await lost.reachable();
    editors.servers = servers;
    await editors.awaitWrites(RETURN_MS);
    await settledPrimary(laptop, servers, SERVER);

    assertEquals(describe(await editors.takeLosses(lost), cutAt), "nothing");
    lab.passed(
      `${lost.name} loses power; the primary was on ${primary.name}. ${pauseSince(cutAt)}. ` +
        `All ${editors.writes.length} writes are intact`,
    );
  }

  async function undoDelete(): Promise<void> {
    await editors.pause();
    const before = await run(`${SQL} 'SELECT now()'`);
    assertMatch(await run(`${SQL} 'DELETE FROM notes'`), /^DELETE [1-9]/);
    await run(`muster postgres restore ${SERVER} content --at '${before}' --yes`);
    editors.resume();
    await checkWrites();
    lab.passed(`one command undoes a DELETE, and ${editors.writes.length} writes are intact`);
  }

  async function restoreProject(): Promise<void> {
    await editors.pause();
    await laptop.backUp();
    const backedUp = editors.writes.length;
    editors.resume();
    await editors.awaitWrites(RETURN_MS);
    await editors.pause();
    const later = editors.writes.slice(backedUp);
    await run(`${SQL} 'DROP TABLE notes'; muster exec shop-app -- sh -c 'rm uploads/*'`);

    await run("muster volume restore --project shop --yes");
    const losses = await editors.takeLosses(ada);
    assertEquals(losses.map(({ write }) => write.id), later.map(({ id }) => id));
    editors.resume();
    await checkWrites();
    lab.passed(`the project is back from a backup, with exactly its ${backedUp} rows and uploads`);
  }

  async function stopAndStart(): Promise<void> {
    await run("muster stop --project shop");
    await until(async () => assertEquals(await workersOn(servers, "all"), []));
    for (const server of servers) {
      assertEquals((await server.attempt("pgrep -a postgres")).text, "");
    }
    await run("muster start --project shop");
    await checkWrites();
    lab.passed("the project stops and starts as a whole, and loses nothing");
  }

  async function deployWithToken(): Promise<void> {
    await run("muster role ci 'deploy:shop-*'; muster token create --role ci > ci.token");
    const asToken = "export MUSTER_TOKEN=@/srv/shop/ci.token; cd /srv/shop";
    const setting = "muster exec shop-app -- printenv TELEMETRY";
    await run(`sed -i s/TELEMETRY=false/TELEMETRY=0/ compose.yaml; ${asToken}; ${DEPLOY}`);
    assertEquals(await run(setting), "0");
    for (const command of ["exec @ -- id", "postgres shell @ -- -l", "logs @", "stop @/postgres"]) {
      const typed = `${asToken}; muster ${command.replace("@", SERVER)}`;
      await laptop.refused(typed, /Your token does not let you/);
    }
    await run("muster rollback --project shop");
    assertEquals(await run(setting), "false");
    await checkWrites();
    lab.passed("a deploy token deploys but cannot reach the server, and a rollback undoes that");
  }

  /** Saves the README's next file, and runs its next commands. Returns their number. */
  async function followReadme(): Promise<number> {
    const [file = "", script = ""] = blocks.splice(0, 2);
    await run(`rm production.yaml; echo '${file.replace("web:", "app:")}' > production.yaml`);
    const commands = script.replace(/certs setup .*/, certsSetup)
      .replace(/s3:\S+/, `sftp:guest@${nas.address}:backups --sftp-key ~/.ssh/id_ed25519`)
      .split("\n");
    for (const command of commands) {
      const words = /^muster machine (.*)/.exec(command)?.[1];
      await (words === undefined ? run(command) : fleet.machine(words));
    }
    return commands.length;
  }

  /** Waits until each server takes writes. No earlier one may be lost. */
  async function checkWrites(): Promise<void> {
    await editors.awaitWrites(RETURN_MS);
    assertEquals(describe(await editors.takeLosses(ada), performance.now()), "nothing");
  }

  function pauseSince(time: number): string {
    return `Writes stopped for ${secondsOf(longestGapMs(editors.writes, time))} s`;
  }

  function run(command: string): Promise<string> {
    return laptop.run(`cd /srv/shop; ${command}`);
  }
}
