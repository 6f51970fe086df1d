/**
 * Runs one small image in several ways under rootless Podman and under Muster, and compares what it
 * sees.
 *
 * @module
 */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { createProject } from "../compose/projects.ts";
import type { Fleet } from "../images/fleet.ts";
import { layerFile } from "../images/layers.ts";
import { REPOSITORY } from "../machines/images.ts";
import { type Outcome, sh, succeeded, until } from "../machines/shell.ts";
import { DIFFERENCES, MANUAL } from "./differences.ts";
import { ENDINGS, type Facts, factsIn, probe, type Variant, VARIANTS, volumesOf } from "./probe.ts";

/** A runtime in which all of `VARIANTS` are running. */
interface Runtime {
  logs(variant: Variant): Promise<string>;
  exec(variant: Variant, command: string): Promise<Outcome>;
  stop(variant: Variant): Promise<unknown>;
  /** Runs a command as the first process of a new container, and returns its exit code. */
  run(command: readonly string[]): Promise<string>;
}

/** The lab's hosts have no session manager, and their root is an overlay already. */
const PODMAN = "setpriv --reuid guest --regid guest --init-groups --reset-env env -C /tmp " +
  "podman --storage-driver vfs --cgroup-manager cgroupfs --events-backend none";

/** Proves that exactly the facts in `DIFFERENCES` differ, and that the manual has each of them. */
export async function proveLikePodman(fleet: Fleet): Promise<void> {
  for (const variant of VARIANTS) fleet.push(`acme/probe:${variant.name}`, probe(variant));
  const [podman, muster] = await Promise.all([startPodman(fleet), startMuster(fleet)]);
  const differing = new Set<string>();
  for (const variant of VARIANTS) {
    await compare(variant.name, (runtime) => observe(runtime, variant));
  }
  await compare("exit codes", exitCodes);
  assertEquals([...differing].sort(), Object.keys(DIFFERENCES).sort());
  const manual = Deno.readTextFileSync(`${REPOSITORY}/${MANUAL}`).replace(/\s+/g, " ");
  for (const row of Object.values(DIFFERENCES)) assertStringIncludes(manual, `| ${row} |`);
  fleet.lab.passed(`all ${differing.size} differences are in ${MANUAL}`);

  async function compare(title: string, look: (runtime: Runtime) => Promise<Facts>): Promise<void> {
    const [expected, actual] = await Promise.all([look(podman), look(muster)]);
    const facts = [...new Set([...expected.keys(), ...actual.keys()])];
    const differences = facts.filter((fact) => expected.get(fact) !== actual.get(fact));
    fleet.lab.passed(`${title}: ${differences.length} of ${facts.length} facts differ`);
    for (const fact of differences) {
      differing.add(fact);
      console.log(`        ${fact}: Podman "${expected.get(fact)}", Muster "${actual.get(fact)}"`);
    }
  }
}

async function exitCodes(runtime: Runtime): Promise<Facts> {
  const facts: Facts = new Map();
  for (const [what, words] of Object.entries(ENDINGS)) {
    facts.set(`a program that ${what}`, await runtime.run(words));
  }
  return facts;
}

/** Collects a variant's facts, and stops it. */
async function observe(runtime: Runtime, variant: Variant): Promise<Facts> {
  const factsWith = (last: string) =>
    until(async () => {
      const output = await runtime.logs(variant);
      assert(factsIn(output).has(last), `${variant.name} has not printed "${last}":\n${output}`);
      return factsIn(output);
    });
  await factsWith("end");
  const { stdout } = await runtime.exec(variant, "sh -c 'echo $(id -u):$(id -g); id -G'");
  const [ids = "", groups = ""] = stdout.split("\n");
  const ofExec = new Map([["exec: ids", ids], ["exec: groups", groups]]);
  for (const [what, words] of Object.entries(ENDINGS)) {
    const { code } = await runtime.exec(variant, quoted(words));
    ofExec.set(`exec: a command that ${what}`, String(code));
  }
  await runtime.stop(variant);
  return new Map([...await factsWith("child gets the stop signal"), ...ofExec]);
}

/** Boots a server with Debian's Podman, whose user `guest` runs the containers. */
async function startPodman(fleet: Fleet): Promise<Runtime> {
  const server = await fleet.server("podman");
  await sh(`cp ${layerFile("podman")} ${server.root}/srv/podman.tar`);
  await server.run("tar -xpf /srv/podman.tar -C / ./usr ./etc/containers; ldconfig");
  const attempt = (words: string) => server.attempt(`${PODMAN} ${words}`);
  const run = async (words: string) => succeeded(`podman ${words}`, await attempt(words));
  for (const variant of VARIANTS) {
    const { name, settings = {} } = variant;
    const flags = Object.entries(settings).map(([key, value]) => `--${key}=${value}`);
    const volumes = volumesOf(variant).map((mount) => `--volume ${mount}`);
    await run(`run --detach --name ${name} --cgroups disabled --log-driver k8s-file \
      ${[...flags, ...volumes].join(" ")} docker.io/acme/probe:${name}`);
  }
  fleet.lab.passed(`${await run("--version")} runs the image without privileges`);
  return {
    logs: ({ name }) => run(`logs ${name} 2>&1`),
    exec: ({ name }, command) => attempt(`exec ${name} ${command}`),
    stop: ({ name }) => run(`stop ${name}`),
    run: async (command) => {
      const image = "docker.io/acme/probe:root";
      return String((await attempt(`run --cgroups disabled ${image} ${quoted(command)}`)).code);
    },
  };
}

/** Boots a server with Muster, and deploys a Compose file with a service for each variant. */
async function startMuster(fleet: Fleet): Promise<Runtime> {
  const { laptop } = fleet;
  await fleet.server("ada");
  await fleet.machine("init ada");
  await createProject(laptop, "probe");
  const services = Object.fromEntries(VARIANTS.map((variant) => {
    const { name, settings } = variant;
    const image = `acme/probe:${name}`;
    return [name, { image, restart: "always", volumes: volumesOf(variant), ...settings }];
  }));
  const names = VARIANTS.flatMap(volumesOf).map((mount) => mount.split(":")[0]);
  const volumes = Object.fromEntries(names.map((name) => [name, {}]));
  laptop.machine.write("/srv/probe/compose.yaml", JSON.stringify({ services, volumes }));
  await laptop.run("muster deploy /srv/probe/compose.yaml");
  return {
    logs: ({ name }) => laptop.run(`muster logs probe-${name} --lines 200`),
    exec: ({ name }, command) => laptop.attempt(`muster exec probe-${name} --worker -- ${command}`),
    stop: ({ name }) => laptop.run(`muster stop probe-${name}/${name}`),
    run: async (words) => {
      // Compose would substitute a single dollar sign.
      const command = words.map((word) => word.split("$").join("$$"));
      const job = { image: "acme/probe:root", restart: "no", command };
      laptop.machine.write("/srv/probe/job.yaml", JSON.stringify({ services: { job } }));
      const { code, text } = await laptop.attempt(
        "muster deploy /srv/probe/job.yaml --project job",
      );
      return code === 0 ? "0" : /exited with status (\d+)/.exec(text)?.[1] ?? text;
    },
  };
}

function quoted(words: readonly string[]): string {
  return words.map((word) => `'${word}'`).join(" ");
}
