/**
 * Takes the README's path for one server on Debian 13's own kernel, with AppArmor enforcing.
 *
 *     deno run -A tests/prove/apparmor.ts [--verbose] debian|restricted
 *
 * `debian` keeps only Debian's profiles for pasta, passt, BusyBox, `unix_chkpwd` and unprivileged
 * user namespaces. `restricted` adds what Debian has of Ubuntu's restrictions, but its kernel lacks
 * `kernel.apparmor_restrict_unprivileged_userns`. Each takes about 45 minutes of one core.
 *
 * It needs root on x86-64, `qemu-system-x86`, and what `compose.ts` needs. The commands run inside
 * the guest, whose clock is slower than ours.
 *
 * @module
 */
import { assert } from "@std/assert";
import { Registry } from "../support/registry.ts";
import { buildGuest, Guest } from "./apparmor/guest.ts";
import { postgres, shop } from "./apparmor/images.ts";
import * as stages from "./apparmor/stages.ts";
import { buildBundle } from "./machines/images.ts";
import { buildPackage } from "./machines/packages.ts";
import { sh } from "./machines/shell.ts";
import { CLIENT_HOST, isInLab, NetworkLab } from "./support/network_lab.ts";
import { TestCa } from "./support/test_ca.ts";

const FILES = "/run/files";
const RESTRICT = `cp usr/share/apparmor/extra-profiles/*-userns-restrict etc/apparmor.d
  echo kernel.apparmor_restrict_unprivileged_unconfined=1 > etc/sysctl.d/apparmor.conf`;

const [scenario = ""] = Deno.args.filter((word) => word !== "--verbose");
assert(["debian", "restricted"].includes(scenario), "Name a scenario: debian or restricted");
const isRestricted = scenario === "restricted";
if (!isInLab()) await Promise.all([buildBundle(), buildGuest()]);
await NetworkLab.enter();
Deno.mkdirSync(FILES);
const ca = new TestCa(FILES);
await ca.start(86_400);
await prove();
console.log("All passed");
Deno.exit(0);

async function prove(): Promise<void> {
  await using registry = await startRegistry();
  await using guest = await Guest.create();
  registry.push("acme/shop:1", await shop(guest.root));
  registry.push("library/postgres:17", postgres());
  await copyFiles(guest);
  await ca.pointName(stages.DOMAIN, guest.address);
  await guest.boot();

  const setting = { guest, ca, trusted: `${FILES}/trusted.pem`, isRestricted };
  const { enableFirewall, init, deploy, restore, reboot, findNoDenial, checkOthers } = stages;
  const path = [enableFirewall, init, deploy, restore, reboot, findNoDenial];
  for (const stage of isRestricted ? [...path, checkOthers] : path) {
    try {
      const shown = await stage(setting);
      console.log(`${(performance.now() / 1_000).toFixed(0).padStart(4)} s  ${scenario}: ${shown}`);
    } catch (error) {
      console.error((await guest.attempt("journalctl -q -u muster -n 40")).text);
      console.error(await stages.denials(guest));
      throw error;
    }
  }
}

/** Stands in for Docker Hub. */
async function startRegistry(): Promise<Registry> {
  const tls = { certificate: `${FILES}/registry.crt`, key: `${FILES}/registry.key` };
  await sh(`openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=registry -days 1 \
    -addext subjectAltName=DNS:docker.io,DNS:registry-1.docker.io \
    -keyout ${tls.key} -out ${tls.certificate}`);
  return await Registry.start({ address: `${CLIENT_HOST}:443`, tls });
}

/** Gives the guest the client, the project, the registry's certificate and any restrictions. */
async function copyFiles({ root }: Guest): Promise<void> {
  await sh(
    `cd ${root}; cp "$1" srv/muster.tgz; mkdir opt/client
    tar -xzf "$1" -C opt/client --strip-components=1 --no-same-owner
    install "$(command -v docker-compose)" usr/local/bin
    cp -r "$2/apparmor/shop" srv; cp ${ca.rootFile} srv/shop
    echo DB_PASSWORD=${crypto.randomUUID()} > srv/shop/.env
    echo ${CLIENT_HOST} docker.io registry-1.docker.io >> etc/hosts
    install -D -m 644 -t etc/containers/certs.d/docker.io ${FILES}/registry.crt
    ${isRestricted ? RESTRICT : ""}`,
    await buildPackage("current"),
    String(import.meta.dirname),
  );
}
