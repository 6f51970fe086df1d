import { assertEquals } from "@std/assert";
import { run, startProgram } from "../support/cli_harness.ts";
import { inFolder } from "../support/in_folder.ts";

/** A message and output that would become an element if they were treated as HTML. */
export const MARKUP = "<img src=x onerror=alert(1)>";

/** A node's HTTP address, and tokens for it. */
export interface Access {
  readonly url: string;
  readonly admin: string;
  readonly reader: string;
  /** Where `ada` keeps its data. */
  readonly data: string;
  /** Runs a command as an admin. */
  muster(...args: string[]): ReturnType<typeof run>;
  /** Likewise, with a secret as its input and as restic's password. It must succeed. */
  withSecret(secret: string, ...args: string[]): Promise<void>;
  /** Deploys an application that has only a `services.json`, and expects that exit code. */
  deploy(file: object, message?: string, status?: number): Promise<void>;
}

/**
 * Runs a test against the secured node `ada`, on which `grace` has deployed `shop` three times:
 * release 2 is live, and the `install` of release 3 has failed.
 */
export function withReleases(test: (access: Access) => Promise<void>): Promise<void> {
  return inFolder(async (folder) => {
    const found = ["--secure", "--makeMasterOnError", "--clusterip", "127.0.0.1:1"];
    const own = ["--myport", "0", "--profile", "local", "--data", `${folder}/ada`, "--http", "0"];
    const node = startProgram([...found, ...own, "--name", "ada", "--deploys", "--isolate=false"]);
    try {
      const url = (await node.line(/status page: /)).split(" ").at(-1) as string;
      await node.line(/admin\.token grants full access/);
      const admin = Deno.readTextFileSync(`${folder}/ada/admin.token`).trim();
      const address = (await node.line(/^ready /)).split(" ")[2] as string;
      const flags = ["--clusterip", address, "--token", admin];
      const muster = (...args: string[]) =>
        run([...args, ...flags], { environment: { USER: "grace" } });
      const withSecret = async (input: string, ...args: string[]) => {
        const environment = { RESTIC_PASSWORD: input };
        const { code, err } = await run([...args, ...flags], { input, environment });
        assertEquals(code, 0, err);
      };
      const deploy = async (file: object, message = "Again", status = 0) => {
        Deno.writeTextFileSync(`${folder}/shop/services.json`, JSON.stringify(file));
        const { code, err } = await muster("deploy", `${folder}/shop`, "--force", "-m", message);
        assertEquals(code, status, err);
      };
      const programs = { idle: { command: ["sleep", "600"], protocol: "none", minHealthyMs: 1 } };
      const shop = { name: "shop", install: "true", programs };
      Deno.mkdirSync(`${folder}/shop`);
      await deploy(shop, "First");
      await deploy(shop, MARKUP);
      await deploy({ ...shop, install: `echo '${MARKUP}'; exit 7` }, "Third", 1);
      const reader = (await muster("token", "create", "--role", "read-only")).out;
      await test({ url, admin, reader, data: `${folder}/ada`, muster, withSecret, deploy });
    } finally {
      node.signal();
      await node.done;
    }
  });
}
