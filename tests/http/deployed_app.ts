import { assertEquals } from "@std/assert";
import { run, startProgram } from "../cli/harness.ts";
import { inFolder } from "../support/in_folder.ts";

/** A message and output that would become an element if they were treated as HTML. */
export const MARKUP = "<img src=x onerror=alert(1)>";

/** A node's HTTP address, and tokens for it. */
export interface Access {
  readonly url: string;
  readonly admin: string;
  readonly reader: string;
}

/**
 * Runs a test against the secured node `ada`, on which `grace` has deployed `shop` three times:
 * release 2 is live, and the `install` of release 3 has failed.
 */
export function withReleases(test: (access: Access) => Promise<void>): Promise<void> {
  return inFolder(async (folder) => {
    const found = ["--secure", "--makeMasterOnError", "--clusterip", "127.0.0.1:1"];
    const own = ["--myport", "0", "--profile", "local", "--data", `${folder}/ada`, "--http", "0"];
    const node = startProgram([...found, ...own, "--name", "ada", "--deploys"]);
    try {
      const url = (await node.line(/status page: /)).split(" ").at(-1) as string;
      await node.line(/admin\.token grants full access/);
      const admin = Deno.readTextFileSync(`${folder}/ada/admin.token`).trim();
      const address = (await node.line(/^ready /)).split(" ")[2] as string;
      const flags = ["--clusterip", address, "--token", admin];
      const deploy = async (message: string, install: string, status: number) => {
        const programs = { idle: { command: ["sleep", "600"], protocol: "none", minHealthyMs: 1 } };
        const file = JSON.stringify({ name: "shop", install, programs });
        Deno.writeTextFileSync(`${folder}/shop/services.json`, file);
        const args = ["deploy", `${folder}/shop`, "--force", "--message", message, ...flags];
        const { code, err } = await run(args, { environment: { USER: "grace" } });
        assertEquals(code, status, err);
      };
      Deno.mkdirSync(`${folder}/shop`);
      await deploy("First", "true", 0);
      await deploy(MARKUP, "true", 0);
      await deploy("Third", `echo '${MARKUP}'; exit 7`, 1);
      const reader = (await run(["token", "create", "--role", "read-only", ...flags])).out;
      await test({ url, admin, reader });
    } finally {
      node.signal();
      await node.done;
    }
  });
}
