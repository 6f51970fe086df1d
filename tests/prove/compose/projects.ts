/** Setting up the servers, and deploying Compose projects from the laptop. */
import { assert, assertEquals } from "@std/assert";
import type { Health } from "../../../lib/monitoring/health/mod.ts";
import type { Fleet } from "../images/fleet.ts";
import { ADMIN_ID } from "../machines/images.ts";
import type { Lab } from "../machines/lab.ts";
import type { Laptop } from "../machines/laptop.ts";
import type { Machine } from "../machines/machine.ts";
import { sh, until } from "../machines/shell.ts";
import type { Stack } from "./stacks.ts";

/** Matches the passwords in `.env`. */
export const PASSWORD = /password-[0-9a-f]{8}/;
const VARIABLES = ["DB_PASSWORD", "CACHE_PASSWORD"]
  .map((name) => `${name}=password-${crypto.randomUUID()}\n`).join("");

/** Boots three servers, and makes them a cluster with these flags of `muster machine init`. */
export async function setUpServers(fleet: Fleet, flags = ""): Promise<[Machine, Machine, Machine]> {
  const servers = await Promise.all([
    fleet.server("ada"),
    fleet.server("grace"),
    fleet.server("alan"),
  ]);
  await fleet.machine(`init ada grace alan ${flags}`);
  return servers;
}

/** Gives the laptop Docker's parser, and the directory /srv/NAME with a `.env`. */
export async function createProject({ machine }: Laptop, name: string): Promise<void> {
  await sh(`install "$(command -v docker-compose)" ${machine.root}/usr/local/bin
    install -d -o ${ADMIN_ID} -g ${ADMIN_ID} ${machine.root}/srv/${name}`);
  machine.write(`/srv/${name}/.env`, VARIABLES);
}

/** Copies a stack's files to the laptop. */
export async function copyStack(laptop: Laptop, { name, directory }: Stack): Promise<void> {
  await createProject(laptop, name);
  await sh(`cp -r "$1/." ${laptop.machine.root}/srv/${name}`, directory);
}

/** Pushes a stack's images, and deploys it for the first time. */
export async function installStack(fleet: Fleet, stack: Stack): Promise<void> {
  for (const [name, build] of Object.entries(stack.images)) fleet.push(name, build());
  await copyStack(fleet.laptop, stack);
  await fleet.laptop.run(deployCommand(stack));
}

export function deployCommand({ name }: Stack, override = "production.yaml"): string {
  return `cd /srv/${name}; muster deploy compose.yaml -f ${override}`;
}

/** Deploys a stack again. Returns the services that had changed, in alphabetical order. */
export async function redeploy(laptop: Laptop, stack: Stack): Promise<string[]> {
  const output = await laptop.run(`${deployCommand(stack)} --json`);
  const services: { name: string; changes: string[] }[] = JSON.parse(output).services;
  return services.filter(({ changes }) => changes.some((change) => change !== "runs again"))
    .map(({ name }) => name).sort();
}

/** The arguments with which `pgrep` finds one lasting process of each worker of some kind. */
const WORKERS = {
  all: "-x 'pas(ta|st).*'",
  // PostgreSQL's other processes change their command lines.
  databases: "-f '^(postgres$|mariadbd|redis-server)'",
};

/** The server and process id of each running worker of a kind. */
export async function workersOn(
  servers: readonly Machine[],
  kind: keyof typeof WORKERS,
): Promise<string[]> {
  const lists = await Promise.all(
    servers.map((server) =>
      server.run(`pgrep -r D,R,S ${WORKERS[kind]} | sed 's/^/${server.name} /'`)
    ),
  );
  return lists.flatMap((list) => list.split("\n")).filter(Boolean);
}

/** Runs an action, and checks that it ends no worker of a kind. */
export async function withoutRestarts(
  servers: readonly Machine[],
  kind: keyof typeof WORKERS,
  action: () => Promise<unknown>,
): Promise<void> {
  const before = await workersOn(servers, kind);
  assert(before.length > 0, "No worker was found");
  await action();
  const after = await workersOn(servers, kind);
  assertEquals(before.filter((worker) => !after.includes(worker)), []);
}

/** Waits until `muster status` has no problem or advice, apart from those with `expected` codes. */
export function awaitNoProblem(laptop: Laptop, expected = ["NO_CHANNEL"]): Promise<void> {
  return until(async () => {
    const status = JSON.parse(await laptop.run("muster status --json"));
    const { problems, missing }: Health = status.attention;
    assertEquals(problems.filter(({ code }) => !expected.includes(code)), []);
    // A single run cannot compare counters over time.
    assertEquals(missing, ["counters"]);
  });
}

/** Searches all output so far, and each server's journal, processes, releases and other files. */
export async function assertNoPasswordShown(lab: Lab): Promise<void> {
  const texts = lab.laptops.flatMap(({ history }) => history.map(({ text }) => text));
  for (const server of lab.servers) {
    texts.push(await server.run("journalctl -q --all -o export; ps -eww -o args"));
    const search = `grep -rsaoE '${PASSWORD.source}' /var/lib/muster /var/log /run /tmp`;
    texts.push((await server.attempt(search)).stdout);
  }
  assertEquals(texts.flatMap((text) => text.split("\n")).filter((line) => PASSWORD.test(line)), []);
}
