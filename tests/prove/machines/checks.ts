/**
 * Commands that must be refused before they change any server.
 *
 * @module
 */
import { assertEquals, assertMatch } from "@std/assert";
import type { Lab } from "./lab.ts";
import { clusterOf, unchanged } from "./observe.ts";
import { packageFor } from "./packages.ts";

/** All namespaces share one clock, and the image has glibc, so these two faults are imitated. */
const IMITATIONS = {
  date: ['exec /bin/date -d "+1 hour" "$@"', /grace: its clock is .* ahead.*timedatectl/],
  getconf: ['echo "getconf: $1: unknown variable" >&2; exit 1', /grace: .*musl.*Debian/],
} as const;

/** Each check names the host and the fix. The faulty host is never the first. */
export async function proveChecks(lab: Lab): Promise<void> {
  const [ada, grace, alan] = await lab.boot("ada", "grace", "alan");
  await lab.server("plain", { init: ["/usr/sbin/sshd", "-D"] });
  const laptop = await lab.laptop();
  await laptop.skipNpx();
  const flag = await packageFor(laptop);
  async function refused(words: string, pattern: RegExp): Promise<void> {
    await unchanged(lab.servers, async () => {
      const text = await laptop.refused(
        `muster machine ${words.replace(" ", ` ${flag} `)}`,
        pattern,
      );
      lab.passed(String(text.split("\n").find((line) => pattern.test(line))).trim());
    });
  }

  await refused("init ada guest@grace", /grace: .*sudo.*NOPASSWD/);
  await grace.run("mv /usr/bin/sudo /usr/bin/apt-get /srv");
  await refused("init ada grace", /grace: .*install sudo/);
  await refused("init ada root@grace --install hello", /grace: .*install bubblewrap, hello/);
  await grace.run("mv /srv/sudo /srv/apt-get /usr/bin");
  await refused("init ada plain", /plain: systemd is not running: use/);
  for (const [program, [script, pattern]] of Object.entries(IMITATIONS)) {
    grace.write(`/usr/local/bin/${program}`, `#!/bin/sh\n${script}\n`, 0o755);
    await refused("init ada grace", pattern);
    await grace.run(`rm /usr/local/bin/${program}`);
  }
  // Each user namespace has its own value.
  await grace.run("sysctl user.max_user_namespaces=0");
  await refused("init ada grace", /grace: .*user.max_user_namespaces/);
  await grace.run("sysctl user.max_user_namespaces=15000");
  for (const port of [8001, 9001]) {
    const heal = lab.network.block(grace.address, port);
    await refused("init ada grace", new RegExp(`grace: .*port ${port}.*firewall`));
    heal();
  }
  await grace.run("systemd-run -u other systemd-socket-activate -a -l 8001 true");
  await refused("init ada grace", /grace: port 8001 is in use/);
  await grace.run("systemctl stop other");
  await refused("init ada root@ada", /same machine/);
  await refused("init ada grace --address 10.78.0.0/16", /address/);
  await refused("add grace", /not logged in/);

  await refused("init ada 'grace;touch /tmp/ran'", /not an SSH destination/);
  await refused("init ada -- '-oProxyCommand=touch /tmp/ran'", /destination|argument/);
  await refused("init ada --install '$(touch /tmp/ran)'", /package/);
  await refused("init ada --install sudo-", /package/);
  await refused("init ada --tag 'a=b\nMUSTER_INSECURE=true'", /tag/);
  await refused("init ada --tag 'a=$(touch /tmp/ran)'", /tag/);
  for (const machine of [ada, grace, laptop.machine]) await machine.run("test ! -e /tmp/ran");

  lab.network.block(alan.address, 443);
  await alan.run("systemd-run -u other systemd-socket-activate -a -l 80 true");
  const warned = await laptop.run(`muster machine init alan --name other ${flag} 2>&1`);
  assertMatch(warned, /warning: alan: port 80 is in use/);
  assertMatch(warned, /warning: alan: this computer cannot reach TCP port 443 of alan.*firewall/);
  lab.passed("a web port that is blocked or in use causes a warning");
  await laptop.run("muster kv put color blue");
  await clusterOf(laptop, [alan]);
  await refused("init ada alan", /alan: .*another cluster/);
  await laptop.refused(`muster machine init ada grace --install helo ${flag}`, /helo/);
  await laptop.run(`muster machine init ada grace ${flag}`);
  await refused("add alan", /alan: .*another cluster/);
  await clusterOf(laptop, [ada, grace]);
  assertEquals(await laptop.run("muster kv get color --context other"), "blue");
  lab.passed("with the faults fixed, the same servers form a cluster");
}

/** Host keys are checked as `ssh` is configured to. */
export async function proveHostKeys(lab: Lab): Promise<void> {
  const ada = await lab.server("ada");
  const laptop = await lab.laptop();
  await laptop.skipNpx();
  const flag = await packageFor(laptop);
  const init = `muster machine init ada ${flag}`;
  await laptop.run(": > ~/.ssh/known_hosts");
  await unchanged([ada], () => laptop.refused(init, /host key/i));
  assertEquals(await laptop.run("cat ~/.ssh/known_hosts"), "");
  await laptop.run(`echo StrictHostKeyChecking accept-new >> ~/.ssh/config; ${init}`);
  lab.passed("an unknown key is refused, unless the user's configuration accepts it");

  await ada.run("rm /etc/ssh/ssh_host_*; ssh-keygen -A; systemctl restart ssh");
  const upgrade = `muster machine upgrade ${await packageFor(laptop, "next")}`;
  for (const typed of [init, upgrade, "muster members", "muster login admin@ada"]) {
    await unchanged([ada], () => laptop.refused(typed, /host key/i));
  }
  lab.passed("a changed key stops every command");
}
