/** Tests host names in one real sandbox. Plain web servers stand in for the member's relays. */
import { assertEquals, assertMatch } from "@std/assert";
import type { NamedHost } from "../../../../lib/base/core/mod.ts";
import { hostsScript } from "../../../../lib/base/io/processes/images/host_names.ts";
import { OWN_ADDRESS } from "../../../../lib/base/io/processes/images/network.ts";
import { SystemProcesses } from "../../../../lib/base/io/processes/mod.ts";
import { runTool } from "../../../../lib/hosting/apps/volumes/mod.ts";
import { eventually } from "../../../support/eventually.ts";
import { freePort } from "../../../support/free_ports.ts";
import { hasCommands } from "../../../support/images.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { NEEDS_IMAGES, succeeds } from "./needs.ts";

const NEEDS = { ignore: NEEDS_IMAGES.ignore || !hasCommands("nft") };

function serve(text: string): Deno.HttpServer<Deno.NetAddr> {
  return Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, () => new Response(text));
}

Deno.test(
  "names share a port with each other and with the program",
  NEEDS,
  () =>
    inFolder(async (folder) => {
      succeeds(
        `cd ${folder}; mkdir -p data top/bin; cp /bin/busybox top/bin; echo own >top/index.html`,
      );
      const processes = new SystemProcesses();
      await processes.isolate(`${folder}/data`, { visible: [], hidden: [] });
      await processes.enableImages("names");
      await using api = serve("api\n");
      await using blog = serve("blog\n");
      const hosts: NamedHost[] = [
        { names: ["web"], isOwn: true, ports: [] },
        {
          names: ["api", "My_api.internal"],
          isOwn: false,
          ports: [{ port: 80, inside: 62_000, relay: api.addr.port }],
        },
        {
          names: ["blog"],
          isOwn: false,
          ports: [{ port: 80, inside: 62_001, relay: blog.addr.port }],
        },
        { names: ["worker"], isOwn: false, ports: [] },
      ];
      const image = {
        layers: { directory: folder, names: ["top"] },
        user: { uid: 1000, gid: 1000 },
        env: {},
        cwd: "/",
        network: { reachable: () => [], hosts: () => hosts, listen: 80 },
      };
      const script = `httpd -p 80; httpd -p 81; httpd -p ${OWN_ADDRESS}:82
      for to in api My_api.internal blog web web:82 localhost api:81 worker api:62001; do
        wget -qO- http://$to 2>&1 || :
      done`;
      const command = ["/bin/busybox", "sh", "-c", script];
      const home = `${folder}/top`;
      const isolation = { release: home, home, volumes: [], image };
      let out = "";
      const output = (bytes: Uint8Array) => void (out += new TextDecoder().decode(bytes));
      await runTool(processes, { command, isolation }, new AbortController().signal, { output });
      assertMatch(out, /^api\napi\nblog\nown\nown\nown\n(.*Connection refused\n){3}$/);
    }),
);

Deno.test(
  "only a program's own connections come from its loopback address",
  NEEDS,
  () =>
    inFolder(async (folder) => {
      succeeds(`cd ${folder}; mkdir -p data top/bin top/cgi-bin; cp /bin/busybox top/bin`);
      const page = "#!/bin/busybox sh\necho; echo $REMOTE_ADDR";
      Deno.writeTextFileSync(`${folder}/top/cgi-bin/index.cgi`, page, { mode: 0o755 });
      const processes = new SystemProcesses();
      await processes.isolate(`${folder}/data`, { visible: [], hidden: [] });
      await processes.enableImages("names");
      const published = [freePort(), freePort()] as const;
      const network = {
        reachable: () => [],
        hosts: () => [{ names: ["web"], isOwn: true, ports: [] }],
        listen: 80,
        published: published[0],
        inbound: [{ listen: 81, published: published[1] }],
      };
      const layers = { directory: folder, names: ["top"] };
      const image = { layers, user: { uid: 1000, gid: 1000 }, env: {}, cwd: "/", network };
      const script = `httpd -p 0.0.0.0:80; httpd -p 0.0.0.0:81
      for to in 127.0.0.1 127.0.0.1:81 web; do wget -qO- http://$to; done; cat`;
      const home = `${folder}/top`;
      const isolation = { release: home, home, volumes: [], image };
      const peers: string[] = [];
      const command = await processes.startCommand(
        { command: ["/bin/busybox", "sh", "-c", script], isolation },
        { line: (text) => void peers.push(text) },
      );
      try {
        await eventually("it has asked itself", () => peers.length === 3, [], 60_000);
        for (const port of published) {
          peers.push((await (await fetch(`http://127.0.0.1:${port}`)).text()).trim());
        }
      } finally {
        command.end();
        await command.ended;
      }
      assertEquals(peers, ["127.0.0.1", "127.0.0.1", OWN_ADDRESS, OWN_ADDRESS, OWN_ADDRESS]);
    }),
);

Deno.test(
  "a name replaces the host's entry, and leaves its other names",
  NEEDS,
  () =>
    inFolder(async (folder) => {
      const path = `${folder}/upper/etc/hosts`;
      await Deno.mkdir(`${folder}/upper/etc`, { recursive: true });
      await Deno.writeTextFile(
        path,
        "# servers\n192.0.2.1\tdb.example.com DB # old\n192.0.2.2 db\n",
      );
      succeeds(`cd ${folder}\n${hostsScript([{ names: ["db"], isOwn: false, ports: [] }])}`);
      assertEquals(await Deno.readTextFile(path), "192.0.2.1 db.example.com\n10.254.252.1 db\n");
    }),
);
