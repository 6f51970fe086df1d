import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { nginx } from "../images/catalog.ts";
import type { Fleet } from "../images/fleet.ts";
import { CommandLineWatch } from "../machines/command_line_watch.ts";
import type { Machine } from "../machines/machine.ts";
import { withoutFailures } from "../machines/site.ts";
import { Load } from "../../support/web_load.ts";
import { notes } from "./catalog.ts";
import {
  assertNoPasswordShown,
  deployCommand,
  installStack,
  PASSWORD,
  redeploy,
  setUpServers,
  withoutRestarts,
} from "./projects.ts";
import { BLOG, BOARD, PORTS, type Stack } from "./stacks.ts";
import { notesAt, request, Visitor } from "./visitor.ts";

const REQUEST_PAUSE_MS = 100;

/** A change of an image's tag from 1 to 2. */
interface ImageChange {
  readonly stack: Stack;
  readonly port: number;
  readonly image: string;
  /** The services that the deploy must change. */
  readonly services: string[];
  /** The versions of `notes.py` that must answer meanwhile. */
  readonly versions: string[];
}

const IMAGE_CHANGES: readonly ImageChange[] = [
  { stack: BLOG, port: PORTS.blog, image: "notes", services: ["web"], versions: ["1", "2"] },
  {
    stack: BOARD,
    port: PORTS.board,
    image: "notes",
    services: ["api", "migrate", "worker"],
    versions: ["1", "2"],
  },
  { stack: BOARD, port: PORTS.board, image: "nginx", services: ["proxy"], versions: ["2"] },
];

/**
 * Proves that new images fail no request, that a second project from the same file is separate
 * from the first, and that none of this shows a secret.
 */
export async function proveChanges(fleet: Fleet): Promise<void> {
  const { lab } = fleet;
  const servers = await setUpServers(fleet);
  using commandLines = await CommandLineWatch.start(PASSWORD, "password-00000000");
  const visitors = [new Visitor(BOARD.site), new Visitor(BLOG.site)];
  await installStack(fleet, BOARD);
  await installStack(fleet, BLOG);
  for (const visitor of visitors) await visitor.check(servers);
  for (const server of servers) await checkPorts(server);
  lab.passed("each server has both sites and the published port, and no port from `ports`");

  fleet.push("acme/notes:2", notes("2"));
  fleet.push("library/nginx:2", nginx("2"));
  for (const change of IMAGE_CHANGES) {
    await withoutRestarts(servers, "databases", () => changeImage(fleet, change));
  }
  await withoutRestarts(servers, "all", () => addSecondProject(fleet));
  for (const visitor of visitors) await visitor.check(servers);
  assertEquals(await request(servers[0], { port: PORTS.board, hosts: [] }, "/migrations"), "1 2 2");
  lab.passed("the first project has kept its workers and notes, and migrated once in each deploy");

  assertEquals([...commandLines.matches], []);
  await checkSecrets(fleet);
  lab.passed("no password is in a sampled command line, Muster's output, a log, or a node's file");
}

async function checkPorts({ address: hostname }: Machine): Promise<void> {
  const connection = await Deno.connect({ hostname, port: PORTS.cache });
  await connection.write(new TextEncoder().encode("PING\r\nQUIT\r\n"));
  assertMatch(await new Response(connection.readable).text(), /^-NOAUTH/);
  for (const port of [80, 5432, 8000]) {
    await assertRejects(() => Deno.connect({ hostname, port }), Deno.errors.ConnectionRefused);
  }
}

async function changeImage({ lab, laptop }: Fleet, change: ImageChange): Promise<void> {
  const { stack, port, image, services, versions } = change;
  await laptop.run(`sed -i s/${image}:1/${image}:2/ /srv/${stack.name}/compose.yaml`);
  const loads = lab.servers.map(({ address: hostname }) =>
    new Load({ hostname, port }, ["GET", "POST"], REQUEST_PAUSE_MS, { reconnects: true })
  );
  const requests = await withoutFailures(loads, async () => {
    assertEquals(await redeploy(laptop, stack), services);
  });
  for (const load of loads) assertEquals([...load.versions], versions);
  const slowestMs = Math.round(Math.max(...loads.map((load) => load.slowestMs)));
  lab.passed(
    `a new image for ${services.join(", ")} fails none of ${requests} requests; ` +
      `the slowest took ${slowestMs} ms`,
  );
}

/** Both projects have the same passwords, so a name that led to the wrong one would work. */
async function addSecondProject({ lab, laptop }: Fleet): Promise<void> {
  await laptop.refused(`${deployCommand(BOARD)} --project staging`, /8080|16379/, /board-/);
  await laptop.run(`${deployCommand(BOARD, "staging.yaml")} --project staging`);
  await new Visitor(notesAt({ port: PORTS.staging, hosts: [] })).check(lab.servers);
  const exec = "muster exec staging-api --";
  const resolved = await laptop.attempt(`${exec} getent hosts db board-db board-db-1 web`);
  assertMatch(resolved.stdout, /^\S+\s+db$/);
  await laptop.run("muster undeploy staging-db");
  // The program prints its password, and `exec` passes output on unchanged.
  await laptop.refused(`${exec} /app/notes.py migrate > /dev/null`, /connection to server at "db"/);
  await laptop.run("muster undeploy --project staging");
  lab.passed("a second project cannot take the first one's ports, or reach its database by name");
}

async function checkSecrets({ lab, laptop }: Fleet): Promise<void> {
  for (const stack of [BOARD, BLOG]) {
    const project = `--project ${stack.name}`;
    assertMatch(await laptop.run(`muster logs ${project} --lines 1000`), /Migrating/);
    await laptop.run(`muster ps ${project} --json; muster releases ${project} --json
      ${deployCommand(stack)} --dry-run`);
  }
  await assertNoPasswordShown(lab);
}
