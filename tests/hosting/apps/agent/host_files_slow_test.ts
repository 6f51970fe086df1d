import { assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { MountNamespace, NEEDS_MOUNTS } from "../../../support/mount_namespace.ts";
import { Host } from "../host.ts";

/** Prints each new state of `resolv.conf`. */
const FOLLOW = 'while sleep 0.1; do now=$(cat /etc/resolv.conf); [ "$now" = "$last" ] || ' +
  'echo "[$now]"; last=$now; done';

Deno.test(
  "an isolating node copes with the files that root manages",
  { ignore: NEEDS_MOUNTS.ignore || NEEDS_BUBBLEWRAP.ignore },
  (t) =>
    Host.with(async (host) => {
      await using namespace = await MountNamespace.create();
      const [etc, run] = [`${host.folder}/etc`, `${host.folder}/run`];
      await namespace.run(`umask 022; cp -a /etc ${etc}; mkdir ${run}; cd ${run}; mkdir dns pem
        echo search first.example > dns/resolv.conf; touch dns/beside pem/root.pem
        echo 127.0.0.1 linked > real; ln -s real hosts; echo secret > private; chmod 640 private
        chown 65534 private; cp -p private pem/key
        cd ${etc}; mkdir -p ssl; rm -rf ssl/certs; ln -s /run/pem ssl/certs
        ln -sf ../run/dns/resolv.conf resolv.conf; ln -sf /var/run/hosts hosts
        ln -sf /run/private hostname; mount -n --bind ${etc} /etc; mount -n --bind ${run} /run`);
      host.enter(namespace);
      await host.start("--isolate");
      const follow = { command: ["sh", "-c", FOLLOW], protocol: "none", minHealthyMs: 0 };
      await host.deploy("shop", { programs: { follow } });

      await t.step("a running program sees the host replace resolv.conf", async () => {
        await host.shown("logs shop/follow", /(\[search first.example\])/);
        await namespace.run(`umask 022; cd ${run}; mv dns old; mkdir dns; touch dns/beside
          echo search b.example > dns/resolv.conf`);
        await host.shown("logs shop/follow", /(\[search b.example\])/);
      });

      await t.step("other links work, also a new one, and expose nothing else", async () => {
        await namespace.run(`ln -sf /run/old/resolv.conf ${etc}/resolv.conf`);
        const script = "cd /etc; cat hosts hostname resolv.conf; ls ssl/certs/; ls /run/old";
        assertEquals(
          await host.shell("shop", script),
          "127.0.0.1 linked\nsearch first.example\nkey\nroot.pem\nresolv.conf\n",
        );
        assertEquals(await host.shell("shop", "cat /etc/ssl/certs/key || true"), "");
      });

      await t.step("adopt gives the command that fixes the owner of unpacked files", async () => {
        const volumes = `${host.folder}/data/volumes`;
        const unpack = (name: string, umask: string) =>
          namespace.run(`umask ${umask}; mkdir -p ${volumes}/wiki/${name}/data/2024`);
        const adopt = (name: string) => host.muster(`volume adopt wiki/${name} ada`);
        for (const [name, umask] of [["public", "022"], ["private", "077"]] as const) {
          await unpack(name, umask);
          const { message } = await assertRejects(() => adopt(name), Error, "chown");
          await namespace.run(/chown .*/.exec(message)![0]);
          assertNotMatch(await adopt(name), /Warning/);
        }
        await unpack("inner", "022");
        await namespace.run(`cd ${volumes}/wiki/inner; chown 65534 . data`);
        assertMatch(await adopt("inner"), /Warning: .*another user.*chown/);
      });
    }),
);
