/** How `muster machine` finds that a new host's web ports are taken. */
import { assertEquals } from "@std/assert";
import type { Host } from "../../../../lib/cli/commands/machine/host.ts";
import { webPortWarnings } from "../../../../lib/cli/commands/machine/ports.ts";
import { readReport } from "../../../../lib/cli/commands/machine/step_protocol.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { FakeHost } from "./fake_host.ts";

Deno.test(
  "a port is busy if a server has it on any one address",
  NEEDS_BUBBLEWRAP,
  () =>
    inFolder(async (folder) => {
      const host = new FakeHost(folder);
      const ss = 'case "$*" in *:80) echo LISTEN 0 511 203.0.113.7:80 ;; esac';
      host.write("/usr/local/sbin/ss", `#!/bin/sh\n${ss}`);
      // Once this file exists, the fake host accepts connections.
      host.write("/usr/local/sbin/systemd-run", "#!/bin/sh\ntouch /run/node");
      await host.inspect();
      const report = await host.step("listen", ["5", "0.0.0.0", "80", "443"]);
      assertEquals([report("busy"), report("closed"), report("ended")], [["80"], [], [""]]);
    }),
);

Deno.test("a web port on which the host cannot listen causes a warning", () => {
  const report = readReport("muster-machine busy 80\nmuster-machine closed 443");
  assertEquals(webPortWarnings({ destination: "ada" } as Host, report, "ada", []), [
    "ada: port 80 is in use: to serve a site, stop what ss -ltnp shows there",
    "ada: cannot listen on port 443: to serve a site, stop any server that has it",
  ]);
});
