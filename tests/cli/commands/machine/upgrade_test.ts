/** What `machine upgrade` refuses, and what it leaves on a host that fails its health check. */
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { parseFlags } from "../../../../lib/cli/arguments/flags.ts";
import type { Cluster } from "../../../../lib/cli/commands/machine/cluster.ts";
import type { Host } from "../../../../lib/cli/commands/machine/host.ts";
import { machineCommand } from "../../../../lib/cli/commands/machine/mod.ts";
import { refuseOutdated } from "../../../../lib/cli/commands/machine/outdated.ts";
import { Session } from "../../../../lib/cli/commands/machine/session.ts";
import { upgrade, verify } from "../../../../lib/cli/commands/machine/upgrade.ts";
import { systemContext } from "../../../../lib/cli/system_context.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { FakeHost } from "./fake_host.ts";

const { flags: FLAGS } = await machineCommand.subcommands!["upgrade"]!();

Deno.test(
  "a host that is two releases behind is refused before any change",
  NEEDS_BUBBLEWRAP,
  () =>
    inFolder(async (folder) => {
      const host = new FakeHost(folder);
      await host.inspect();
      await host.upload("0.7.0-abc");
      await host.step("configure", ["0.7.0-abc", "", ""]);
      host.write("/var/lib/muster/muster.record", '{"node":"n","cluster":"c"}');
      // An interrupted upgrade would be undone first.
      host.write("/usr/lib/muster/.undo/build", "0.8.0-abc");
      const newSession = () => {
        const session = new Session(parseFlags(["ada"], FLAGS), systemContext());
        session.say = () => {};
        session.ssh.connect = () => Promise.resolve();
        session.ssh.run = (_, command, options) =>
          host.execute(command, options?.input as Uint8Array);
        return session;
      };
      const assertRefused = async (advice: RegExp) => {
        await using session = newSession();
        const error = await assertRejects(
          () => upgrade(session),
          ClusterError,
          "Nothing was changed",
        );
        assertMatch(String(error.details?.["log"]), advice);
        assertEquals(host.read("/usr/lib/muster/.undo/build"), "0.8.0-abc");
      };
      await assertRefused(
        /^ada: it has 0\.7\.0.* to 0\.8\.0 first, with the muster command of that/,
      );

      Deno.removeSync(`${folder}/usr/local/bin/muster`);
      host.write("/usr/local/bin/muster", "#!/bin/sh\necho muster 0.6.1 '(Deno 2.5.0)'");
      await assertRefused(/^ada: it has 0\.6\.1/);

      for (const script of ["echo muster 0.8.0", "exit 1"]) {
        host.write("/usr/local/bin/muster", `#!/bin/sh\n${script}`);
        await using session = newSession();
        await refuseOutdated(session, await session.inspectAll(["ada"]));
      }
    }),
);

Deno.test("an unhealthy host keeps the new build only if the previous one cannot run", async () => {
  const cases = [
    { previous: "joins", steps: ["revert"], outcome: "it is back" },
    { previous: "waits", steps: ["revert"], outcome: "it is back" },
    { previous: "is refused", steps: ["revert"], outcome: "b stays" },
    { previous: "exits later", steps: ["revert", "switch", "commit"], outcome: "so build b stays" },
  ];
  for (const { previous, steps, outcome } of cases) {
    const ran: string[] = [];
    const report: Record<string, string[]> = previous === "is refused"
      ? { stays: [""], outcome: ["b stays"] }
      : { outcome: ["it is back"] };
    const step = (_: Host, name: string) => {
      ran.push(name);
      return (key: string) => report[key] ?? [];
    };
    const fail = () => Promise.reject(new Error("not healthy"));
    const cluster = {
      members: [{ id: "n" }],
      session: {
        args: parseFlags([], FLAGS),
        warn() {},
        start: step,
        step,
        reinspect: () => ({ isActive: previous === "waits" }),
      },
      awaitMember() {},
      awaitHealth: fail,
      awaitQuorum: previous === "joins" ? () => Promise.resolve() : fail,
    } as unknown as Cluster;
    const host = { node: "n", destination: "ada" } as Host;
    await assertRejects(() => verify(cluster, host, "b"), ClusterError, outcome);
    assertEquals(ran, steps, previous);
  }
});
