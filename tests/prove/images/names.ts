import { assertMatch } from "@std/assert";
import { busyboxLayer, layer } from "../../support/images.ts";
import { type Fleet, serves, webOn } from "./fleet.ts";

/** Replies with its host name, and then with the page of the name in `$NEXT`. */
const PAGE = `#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
hostname
[ -z "$NEXT" ] || wget -qO- http://$NEXT`;

/** Proves that `names` works under the systemd unit, between hosts, and without a quorum. */
export async function proveNames(fleet: Fleet): Promise<void> {
  const { lab } = fleet;
  const [ada, grace, alan] = await Promise.all([
    fleet.server("ada"),
    fleet.server("grace"),
    fleet.server("alan"),
  ]);
  assertMatch(await fleet.machine("init ada"), /installing nftables/);
  const image = fleet.push("chain:1", {
    layers: [busyboxLayer(), layer([{ path: "cgi-bin/index.cgi", contents: PAGE }])],
    config: { Cmd: ["httpd", "-f"], ExposedPorts: { "80/tcp": {} } },
  });
  // The volume keeps this application on ada.
  await fleet.deploy("shop-db", {
    project: "shop",
    image,
    volumes: { data: { path: "/data" } },
    programs: { db: { listen: 80, ports: [80], minHealthyMs: 0 } },
  });
  await fleet.deploy("shop-web", {
    project: "shop",
    image,
    names: {
      db: { program: "shop-db/db", ports: [80] },
      late: { program: "shop-late/web", ports: [80] },
    },
    programs: webOn(3000, { env: { NEXT: "db" } }),
  });
  await fleet.deploy("shop-late", {
    project: "other",
    image,
    programs: webOn(3001, { listen: 80, ports: [80] }),
  });
  await serves(ada, 3001, /shop-late/);
  await fleet.laptop.refused("muster exec shop-web -- wget -qO- late", /error getting response/);
  lab.passed("a name does not lead to another project's application, even a later one");

  await fleet.machine("add grace alan");
  for (const server of [ada, grace, alan]) await serves(server, 3000, /shop-web\nshop-db/);
  lab.passed("a name leads to its program from every host");

  await Promise.all([grace.powerOff(), alan.powerOff()]);
  await ada.reboot();
  await serves(ada, 3000, /shop-web\nshop-db/);
  lab.passed("and after a reboot without a quorum");
}
