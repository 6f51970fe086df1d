// Upgrade test for `muster machine`, which sets up servers by running steps of a shell script on
// them. This version's steps must understand the files of every release's steps, and the last
// release's steps must understand ours.
import { assertEquals } from "@std/assert";
import { readReport, type Report } from "../../lib/cli/commands/machine/step_protocol.ts";
import { FakeHost } from "../cli/commands/machine/fake_host.ts";
import { NEEDS_BUBBLEWRAP } from "../support/bubblewrap.ts";
import { inFolder } from "../support/in_folder.ts";
import {
  HAS_RELEASES,
  hasOldLayout,
  LAST_RELEASE,
  mainOf,
  type Release,
} from "../support/release.ts";

/** The arguments of steps that wait for the node: a timeout in seconds, its host and its port. */
const NODE = ["5", "127.0.0.1", "8001"];
const MACHINES = { "10.7.0.1:8001": "root@ada" };
/** A fake `muster` executable, which writes the files that founding a cluster would. */
const FOUNDING = `mkdir -p /var/lib/muster; cd /var/lib/muster
  echo '1 {"node":"n","cluster":"c"}' >muster.record; echo t >admin.token; echo a`;

/** A fake host that runs the steps of an older release or of this version. */
class VersionedHost extends FakeHost {
  /** The release whose steps it runs; `null` for this version. */
  stepsOf: Release | null = null;

  override async step(step: string, args: string[] = [], payload?: Uint8Array): Promise<Report> {
    if (this.stepsOf === null) return await super.step(step, args, payload);
    const main = await mainOf(this.stepsOf);
    const directory = hasOldLayout(this.stepsOf) ? "lib/cli/machine" : "lib/cli/commands/machine";
    const released = await import(main.replace(/main\.ts$/, `${directory}/step_protocol.ts`));
    const { command, input } = released.stepRequest(this.run, step, args, payload);
    const { stdout, stderr } = await this.execute(command, input);
    assertEquals(readReport(stdout)("ended"), [""], stdout + stderr);
    return readReport(stdout);
  }
}

for (const commit of ["e6320a33", "cdff3962", "82234e66", LAST_RELEASE] as const) {
  Deno.test(`a host that release ${commit} set up is inspected and upgraded`, {
    ignore: !HAS_RELEASES || NEEDS_BUBBLEWRAP.ignore,
  }, () =>
    inFolder(async (dir) => {
      const host = new VersionedHost(dir);
      host.stepsOf = commit;
      /** Checks which build of Muster runs, which are installed, and that the settings are kept. */
      const assertRuns = async (build: string, builds: string[]): Promise<void> => {
        const found = await host.inspect();
        assertEquals([found.build, found.builds, found.upgrade], [build, builds, ""]);
        assertEquals([found.cluster, found.founder], ["c", "first ada"]);
        assertEquals([found.machines, found.packages], [MACHINES, ["redis"]]);
        assertEquals(host.read("/run/node"), build);
        assertEquals(host.read("/etc/muster/muster.env"), "MUSTER_NAME=ada");
        assertEquals(host.read("/etc/systemd/system/muster.service.d/isolate.conf"), `# ${build}`);
        assertEquals((await host.step("token"))("token"), ["t"]);
      };
      await host.inspect();
      await host.upload("a", FOUNDING);
      await host.step("configure", ["a", "first ada", "MUSTER_NAME=ada"]);
      await host.step("found", ["5"]);
      await host.step("record", [JSON.stringify(MACHINES), "redis"]);
      await host.upload("b");
      await host.step("switch", [...NODE, "b"]);

      // The older release has switched to build b without committing, so this version can revert.
      host.stepsOf = null;
      assertEquals((await host.inspect()).upgrade, "started");
      await host.step("revert", NODE);
      await assertRuns("a", ["a", "b"]);
      await host.upload("c");
      await host.step("switch", [...NODE, "c"]);
      await host.step("commit");
      await assertRuns("c", ["a", "c"]);

      host.stepsOf = LAST_RELEASE;
      await host.step("switch", [...NODE, "a"]);
      await host.step("commit");
      await assertRuns("a", ["a", "c"]);
    }));
}
