import { assert, assertEquals, assertMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { eventually } from "../../support/eventually.ts";
import { inFolder } from "../../support/in_folder.ts";
import { Namespace } from "../../support/namespace.ts";
import { Child, MAIN } from "../child.ts";
import { onTerminal } from "../terminal.ts";

const MUSTER = [Deno.execPath(), "run", "-A", MAIN];
const HOSTS = ["10.77.0.1", "10.77.0.2", "10.77.0.3"];

function canRun(): boolean {
  using trial = Namespace.make([]);
  return trial !== undefined && existsSync("/usr/sbin/sshd");
}

async function sh(script: string, ...args: string[]): Promise<string> {
  const { code, out, err } = await new Child(["sh", "-ec", script, "sh", ...args]).ended();
  assertEquals(code, 0, err);
  return out;
}

/** Each connection gets an sshd in the servers' namespace, with its own /etc and /var/lib. */
function setUp(folder: string, servers: Namespace): Promise<string> {
  const machines = Object.fromEntries(HOSTS.map((host, at) => [`${host}:8001`, `first@h${at}`]));
  return sh(
    `cd "$1"; mkdir -p bin etc/muster lib/muster app
for key in host user; do ssh-keygen -q -t ed25519 -N '' -f $key; done
cp /etc/passwd /etc/group etc; sed -i 's/^root:x/root:*/' etc/passwd
echo "h? $(cat host.pub)" > known_hosts
echo "$2" > etc/muster/machines.json
cat > sshd_config <<END
HostKey $1/host
AuthorizedKeysFile $1/user.pub
StrictModes no
SetEnv HOME=$1
END
cat > bin/serve <<END
#!/bin/sh -e
[ ! -e $1/\\$1.down ]
echo \\$\\$ > $1/\\$1.pid
mount -t tmpfs none /run; mkdir /run/sshd
mount --bind $1/lib /var/lib; mount --bind $1/etc /etc
exec /usr/sbin/sshd -i -f $1/sshd_config
END
cat > ssh_config <<END
ProxyCommand setsid $3 unshare -m $1/bin/serve %h
IdentityFile $1/user
IdentityAgent none
UserKnownHostsFile $1/known_hosts
StrictHostKeyChecking yes
RequestTTY force
RemoteCommand false
END
cat > bin/ssh <<END
#!/bin/sh
echo "\\$*" >> $1/calls
exec $(command -v ssh) -F $1/ssh_config "\\$@"
END
chmod +x bin/*
head -c 3000000 /dev/urandom > app/large
echo '{"name":"app","programs":{"tail":{"command":"tail -f '$1'/lines","protocol":"none",
  "minHealthyMs":0}}}' > app/services.json
echo before > lines`,
    folder,
    JSON.stringify(machines),
    servers.command([]).join(" "),
  );
}

const reason = canRun() ? "" : " (ignored: it needs sshd and network namespaces)";
Deno.test(
  `commands reach a private cluster through SSH${reason}`,
  { ignore: reason !== "" },
  (t) =>
    inFolder(async (folder) => {
      await using children = new AsyncDisposableStack();
      using servers = Namespace.make(HOSTS)!;
      using laptop = Namespace.make([])!;
      await setUp(folder, servers);
      // Packets to the servers vanish, as behind a firewall.
      await sh(
        `"$@" link add out up arp off type veth peer name sink; "$@" link set sink up
      "$@" address add 10.77.0.99/24 dev out`,
        ...laptop.command(["ip"]),
      );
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
        flags.push("--host", HOSTS[at]!, "--name", `h${at}`, "--data", data, "--deploys");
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
