import { inFolder } from "../support/in_folder.ts";
import { isInstalled } from "../support/is_installed.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { watchForcedPath } from "../hosting/workers/direct/forced_path.ts";
import { CLIENT_CASES, FAILOVER_CASES } from "./client_cases.ts";
import { CONNECTION_CASES, FROZEN_HOLDER_CASES } from "./connection_cases.ts";
import { ClientProgram } from "../support/clients/client_program.ts";
import type { Language } from "../support/clients/language.ts";
import { EVENT_CASES } from "./event_cases.ts";
import { LIBRARY_CASES } from "./library_cases.ts";
import { QUEUE_CASES } from "./queue_cases.ts";
import { NEEDS, WORKER_CASES } from "./worker_cases.ts";
import { WorkerHost } from "./worker_host.ts";
import { WORKFLOW_CASES } from "./workflow_cases.ts";

/**
 * Holds what stands in `scripts/clients` for a language to what every worker and every client does.
 *
 * Each language has a test file of its own, so that they run beside each other.
 */
export function testLanguage(language: Language): void {
  const { name, interpreter, client, lacks = [] } = language;
  const ignore = !isInstalled(interpreter);
  const why = ignore ? ` (ignored: there is no ${interpreter} here)` : "";
  Deno.test({
    name: `a worker in ${name} does what every worker does${why}`,
    ignore,
    async fn(test) {
      using path = watchForcedPath();
      await using host = await WorkerHost.start(language);
      for (const [what, check] of Object.entries(WORKER_CASES)) {
        const need = NEEDS[what];
        const isBeyondIt = need !== undefined && lacks.includes(need);
        await test.step({ name: what, ignore: isBeyondIt, fn: () => check(host) });
      }
      if (language.hasDirectPath) await path.check(test);
    },
  });
  if (client === undefined) return;
  Deno.test({
    name: `a client in ${name} does what every client does${why}`,
    ignore,
    async fn(test) {
      const cwd = await Deno.makeTempDir();
      await language.build?.(cwd);
      const built = { ...language, cwd };
      {
        await using cluster = new LocalCluster();
        const node = await cluster.found();
        await using program = new ClientProgram(built, [node.address]);
        for (const [what, check] of Object.entries(CLIENT_CASES)) {
          await test.step(what, () => check(program, node));
        }
      }
      for (const [what, check] of Object.entries(FAILOVER_CASES)) {
        await test.step(what, () => check(built));
      }
      await Deno.remove(cwd, { recursive: true });
    },
  });
}

/** What every library must do. */
export const ALL_CASES: typeof LIBRARY_CASES = {
  ...LIBRARY_CASES,
  ...CONNECTION_CASES,
  ...FROZEN_HOLDER_CASES,
  ...EVENT_CASES,
  ...QUEUE_CASES,
  ...WORKFLOW_CASES,
};

/** Runs cases with the driver that `language.client` starts. */
export function testLibrary(
  language: Omit<Language, "worker">,
  cases: typeof LIBRARY_CASES = ALL_CASES,
): void {
  testWith(
    [language.interpreter],
    `the ${language.name} library conforms`,
    async (folder, test) => {
      await language.build?.(folder);
      const start = (addresses: string[], env = {}) =>
        new ClientProgram({
          cwd: folder,
          ...language,
          worker: [],
          env: { ...language.env, ...env },
        }, addresses);
      await using cluster = new LocalCluster();
      const node = await cluster.found();
      await using client = start([node.address]);
      for (const [name, check] of Object.entries(cases)) {
        await test.step(name, () => check({ node, client, start }));
      }
    },
  );
}

/** A test in a temporary directory. Without one of the programs it is skipped, or fails in CI. */
export function testWith(
  programs: readonly string[],
  name: string,
  run: (folder: string, test: Deno.TestContext) => Promise<void>,
): void {
  const missing = programs.filter((program) => !isInstalled(program));
  Deno.test({
    name: missing.length === 0 ? name : `${name} (needs ${missing.join(", ")})`,
    ignore: missing.length > 0 && Deno.env.get("CI") !== "true",
    fn: (test) => inFolder((folder) => run(folder, test)),
  });
}
