/**
 * Proves that `muster machine` can set up and upgrade servers that differ from stock Debian, in the
 * ways that other distributions and cloud images do.
 *
 * @module
 */
import { assertEquals, assertMatch } from "@std/assert";
import type { Lab } from "./lab.ts";
import { executableOf } from "./observe.ts";
import { packageFor } from "./packages.ts";
import { until } from "./shell.ts";
import { visit, webProgram, writeShop } from "./site.ts";

const SITE = { port: 80, hosts: ["shop.example.com"] };

/**
 * Locks apt's package lists, as cloud-init does, until `muster machine` has failed to get the lock.
 */
const HOLD_LOCK = `rm -rf /var/lib/apt/lists/*
  systemd-run apt-get update -o 'APT::Update::Pre-Invoke::=touch /run/held
    until grep -qs "Could not get lock" /run/muster-machine/output; do sleep 0.1; done; sleep 5'`;

/** Uses two servers with Rust's coreutils (uutils), tcsh or fish as login shell, and apt locked. */
export async function proveOtherSystems(lab: Lab): Promise<void> {
  const servers = await lab.boot("ada", "grace");
  const [ada, grace] = servers;
  await Promise.all(servers.map(async (server) => {
    const shell = server === ada ? "tcsh" : "fish";
    await server.run(
      `apt-get update; apt-get install -y --no-install-recommends rust-coreutils ${shell}
      usermod -s /usr/bin/${shell} admin
      cp -sf /usr/lib/cargo/bin/coreutils/* /usr/bin`,
    );
    await server.run(HOLD_LOCK);
    await until(() => server.run("test -e /run/held"));
  }));
  const laptop = await lab.laptop();
  await laptop.skipNpx();
  await laptop.run(`muster machine init ada grace --install busybox ${await packageFor(laptop)}`);
  await laptop.run("muster login admin@ada; muster login admin@grace");
  await writeShop(laptop.machine, { programs: { web: webProgram(SITE) } });
  await laptop.run("muster deploy /srv/shop");
  await visit(laptop, SITE, servers);
  lab.passed(`init waits for apt, and works with ${await ada.run("readlink --version")}`);

  const previous = await executableOf(ada);
  // The node of this build exits as soon as it starts.
  const broken = await packageFor(laptop, "exits");
  await laptop.refused(`muster machine upgrade ${broken}`, /previous build is back/);
  await laptop.run(`muster machine upgrade ${await packageFor(laptop, "next")}`);
  for (const server of servers) {
    assertEquals(await server.run(`test -x ${previous}; ls /usr/lib/muster | wc -l`), "2");
  }
  await laptop.run("muster machine remove grace --force");
  await visit(laptop, SITE, [ada]);
  lab.passed("an upgrade reverts a broken build, and keeps the previous one");

  await grace.run("rm -r /var/lib/muster /usr/bin/busybox");
  const added = await laptop.run(
    `muster machine add grace ${await packageFor(laptop, "next")} 2>&1`,
  );
  // Only the first message goes to standard error, so the two may come in either order.
  assertMatch(added, /cannot start the application shop/);
  assertMatch(added, /grace: running, with warnings/);
  lab.passed("a new server that lacks a program's command is not reported as ready");
}
