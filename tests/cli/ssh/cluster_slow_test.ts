import { assert, assertEquals, assertMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { eventually } from "../../support/eventually.ts";
import { inFolder } from "../../support/in_folder.ts";
import { Namespace } from "../../support/namespace.ts";
import { Child, MAIN } from "../../support/child.ts";
import { onTerminal } from "../terminal.ts";
import { canRun, HOSTS, setUp, sh } from "./servers.ts";

const MUSTER = [Deno.execPath(), "run", "-A", MAIN];
const reason = canRun() ? "" : " (ignored: it needs sshd and network namespaces)";
Deno.test(
  `commands reach a private cluster through SSH${reason}`,
  { ignore: reason !== "" },
  (t) =>
    inFolder(async (folder) => {
      await using children = new AsyncDisposableStack();
      using servers = Namespace.make(HOSTS)!;
      using laptop = Namespace.make([])!;
      await setUp(folder, servers, laptop);
      const own = (child: Child) => children.adopt(child, () => child.kill());
      const variables = [`XDG_CONFIG_HOME=${folder}`, `PATH=${folder}/bin:${Deno.env.get("PATH")}`];
      const program = ["env", "-C", folder, ...variables, ...MUSTER];
      const start = (...args: string[]) => own(new Child(laptop.command([...program, ...args])));
      const muster = async (...args: string[]) => {
        const { code, out, err } = await start(...args).ended();
        assertEquals(code, 0, out + err);
        return out;
      };
      const node = async (at: number, data: string, ...flags: string[]) => {
        flags.push(
          "--host",
          HOSTS[at]!,
          "--name",
          `h${at}`,
          "--data",
          data,
          "--deploys",
          "--isolate=false",
        );
        const child = own(new Child(servers.command([...program, ...flags])));
        await child.printed(/^ready/m);
        return child;
      };
      const edit = (script: string) => sh(`cd "$1"; ${script}`, folder);
      const read = (name: string) => Deno.readTextFileSync(`${folder}/${name}`);
      const login = () => JSON.parse(read("muster.contexts.json")).contexts.shop;
      const noSshLeft = () =>
        eventually("no ssh is left", () =>
          !new Deno.Command("pgrep", { args: ["-f", `${folder}/ssh_config`] }).outputSync()
            .success &&
          !read("calls").match(/\/tmp\/muster-ssh-\w+/g)!.some(existsSync));
      const founder = await node(0, "lib/muster", "--secure", "--makeMasterOnError");

      await t.step("a login gets one token of its own, and every destination", async () => {
        const out = await muster("login", "root@h0", "--name", "shop");
        assertMatch(out, /run muster console/);
        const { token } = login();
        assert(token !== read("lib/muster/admin.token").trim());
        const voter = (await muster("token", "create", "--voter", "--uses", "2")).trim();
        await Promise.all(
          [1, 2].map((at) =>
            node(at, `d${at}`, "--clusterip", HOSTS[0]!, "--token", voter)
          ),
        );
        await muster("health", "--wait", "--may-fail", "1");
        await muster("login", "root@h0");
        assertEquals(login().token, token);
        assertEquals(Object.values(login().ssh), ["root@h0", "root@h1", "root@h2"]);
        assert(!(out + read("calls")).includes("muster-1-"));
      });

      await t.step("a login works whatever the user's shell", async () => {
        for (const shell of ["/bin/tcsh", "/bin/fish", "/bin/sh"].filter(existsSync)) {
          await edit(`sed -i '/^root:/s,[^:]*$,${shell},' etc/passwd`);
          await muster("login", "root@h0");
        }
      });

      await t.step("root does not follow a link that the node's user has left", async () => {
        await edit(`mv lib/muster/admin.token .; ln -s "$1/admin.token" lib/muster`);
        assertMatch((await start("login", "root@h0").ended()).err, /has no \S+admin.token/);
      });

      await t.step("another cluster at a member's address on our network is ignored", async () => {
        const address = (verb: string) =>
          sh('"$@"', ...laptop.command(["ip", "address", verb, `${HOSTS[0]}/32`, "dev", "lo"]));
        await address("add");
        for (const mode of ["--secure", "--insecure"]) {
          const flags = ["--host", HOSTS[0]!, `--data=other${mode}`, "--makeMasterOnError", mode];
          const other = start(...flags);
          await other.printed(/^ready/m);
          assertMatch(await muster("members"), /h2/);
          await other.kill();
        }
        await address("del");
      });

      await t.step("deploys, streams and named members work", async () => {
        await muster("deploy", "app");
        assertEquals(
          await muster("exec", "app", "--", "base64", "large"),
          await edit("base64 app/large"),
        );
        const logs = start("logs", "app", "-f");
        await logs.printed(/before/);
        await edit("echo after >> lines");
        await logs.printed(/after/);
        logs.signal("SIGINT");
        await logs.ended();
        await muster("backup", "backup.json");
        const status = await muster("status", "--json", "-e", HOSTS[2]!, "--token", login().token);
        assertMatch(status, /"name":"h2"/);
        assertEquals((await start("leave", "--token", login().token).ended()).code, 3);
        await noSshLeft();
      });

      await t.step(
        "a watch outlasts its gateway and master, and SIGKILL leaves no ssh",
        async () => {
          await muster("kv", "put", "key", "before");
          const watch = start("kv", "watch", "key", "--from", "1");
          await watch.printed(/before/);
          founder.signal("SIGKILL");
          // sshd may exit with its child, before its own signal.
          await edit("touch h0.down; p=$(cat h0.pid); kill $(pgrep -P $p) $p || ! kill -0 $p");
          await muster("health", "--wait");
          await muster("kv", "put", "key", "after");
          await watch.printed(/after/);
          await watch.kill();
          await noSshLeft();
          assertEquals(login().gateway, "root@h1");
        },
      );

      await t.step("a passphrase is asked once, and Ctrl-C still releases a lock", async () => {
        await edit("ssh-keygen -q -p -N secret -f user");
        const lock = ["lock", "nightly", "--", "sh", "-c", "echo held; exec sleep 600"];
        const terminal = own(onTerminal(...laptop.command([...program, ...lock])));
        await terminal.printed(/passphrase.*: /);
        await terminal.type("secret\n");
        await terminal.printed(/held/);
        await terminal.type("\x03");
        assertEquals((await terminal.ended()).out.match(/passphrase/g)?.length, 1);
        await edit("ssh-keygen -q -p -P secret -N '' -f user");
        assert(!(await muster("locks")).includes("nightly"));
      });

      await t.step(
        "errors name each host's problem, and a reachable port needs no SSH",
        async () => {
          await edit("echo AllowTcpForwarding no >> sshd_config; sed -i 's/^h?/h1/' known_hosts");
          const { code, err } = await start("members").ended();
          assertEquals(code, 3);
          assertMatch(err, /root@h1 failed: port forwarding is prohibited/);
          assertMatch(err, /root@h2 failed: its host key is not trusted/);
          await sh('"$@"', ...servers.command([...program, "members"]));
          assertEquals(login().gateway, undefined);
          await noSshLeft();
        },
      );
    }),
);
