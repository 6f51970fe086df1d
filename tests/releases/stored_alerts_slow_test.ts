// Upgrade test: this version must keep the alert channels, silences, open alerts and undelivered
// messages that the older release cdff3962 stored.
import { assert, assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import type { Item } from "../../lib/monitoring/alerts/ledger/mod.ts";
import type { AlertsView } from "../../lib/monitoring/alerts/protocol/mod.ts";
import { AIOSMTPD, MailServer } from "../support/alerts/mail_server.ts";
import { SECRET, Webhook } from "../support/alerts/webhook.ts";
import { inFolder } from "../support/in_folder.ts";
import { untilPasses } from "../support/polling.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { VersionedCluster } from "../support/versioned_cluster.ts";

const ignore = !HAS_RELEASES || (!existsSync(AIOSMTPD) && !Deno.env.get("CI"));

/** There is one HTTP channel of each kind, with the kind as its name. */
const KINDS = ["webhook", "slack", "discord", "ntfy", "heartbeat"];

/**
 * A module that members preload so that the test can skip the delays of alerts. It advances the
 * wall clock by one second for each byte in the file `skipped`.
 */
const SKIPPING_CLOCK = `const realNow = Date.now;
const read = () => Deno.statSync(new URL("skipped", import.meta.url)).size * 1000;
let skippedMs = read();
Deno.unrefTimer(setInterval(() => skippedMs = read(), 100));
Date.now = () => realNow() + skippedMs;`;

async function settingsOf(site: VersionedCluster): Promise<object> {
  const { channels, silences }: AlertsView = JSON.parse(await site.ok("alerts list --json"));
  return { channels: channels.map(({ name, kind }) => ({ name, kind })), silences };
}

Deno.test(
  "alerts stored by release cdff3962 survive an upgrade",
  { ignore, timeout: 300_000 },
  (t) =>
    inFolder(async (dir) => {
      const released = await mainOf("cdff3962");
      await using hook = new Webhook();
      await using mail = new MailServer(dir);
      await using site = new VersionedCluster(dir, released);
      site.preload = `${dir}/clock.js`;
      Deno.writeTextFileSync(site.preload, SKIPPING_CLOCK);
      Deno.writeTextFileSync(`${dir}/skipped`, "");
      // Delivery is at least once, so a repeated message counts once.
      const aboutAlan = (channel: string): Item[] => {
        const messages = new Map(hook.messages(channel).map(({ id, items }) => [id, items]));
        return [...messages.values()].flat()
          .filter(({ code, subject }) => code === "MEMBER_DOWN" && subject.name === "alan");
      };
      const skipTimeUntilSent = (channel: string, state: Item["state"]): Promise<Item> =>
        untilPasses(() => {
          Deno.writeTextFileSync(`${dir}/skipped`, "..", { append: true });
          const item = aboutAlan(channel).find((each) => each.state === state);
          assert(
            item !== undefined,
            `Nothing is ${state}: ${JSON.stringify(hook.messages(channel))}`,
          );
          return item;
        });

      await site.foundWithVoters();
      for (const kind of KINDS) {
        const flag = kind === "heartbeat" ? "--heartbeat" : `--kind ${kind}`;
        const url = hook.url(`${kind}/topic`).replace("//", `//ada:${SECRET}@`);
        await site.ok(`alerts add ${kind} ${flag}`, url);
      }
      await site.ok(`alerts add mail --ca ${mail.caFile}`, await mail.url("starttls"));
      await site.ok("alerts add late", hook.url("late"));
      await site.ok("alerts silence 24h grace");
      const settings = await settingsOf(site);
      hook.faults.set("late", { status: 503 });
      await site.cluster.kill(site.nodes.get("alan")!);
      const firing = await skipTimeUntilSent("webhook", "firing");
      await site.until("alerts list", /late.*503/);
      await site.upgradeStopped();
      hook.faults.clear();

      await t.step("channel URLs and logins, and the silence's expiry, are kept", async () => {
        await untilPasses(async () => assertEquals(await settingsOf(site), settings));
        for (const kind of KINDS) {
          const before = hook.requests(kind).length;
          await site.ok(`alerts test ${kind}`);
          const login = hook.requests(kind)[before]?.headers.get("authorization");
          assertEquals(login, `Basic ${btoa(`ada:${SECRET}`)}`, kind);
        }
        // Delivery proves that the login and the CA were kept: the mail server requires the login,
        // and no other CA verifies its certificate.
        await site.ok("alerts test mail");
      });

      await t.step("the message that the old release could not deliver arrives", async () => {
        assertEquals(await skipTimeUntilSent("late", "firing"), firing);
      });

      await t.step(
        "the open alert is resolved with the same id and start time, and does not fire again",
        async () => {
          await site.start("alan", site.first);
          const { id, since } = await skipTimeUntilSent("webhook", "resolved");
          assertEquals({ id, since }, { id: firing.id, since: firing.since });
          assertEquals(aboutAlan("webhook").map(({ state }) => state), ["firing", "resolved"]);
        },
      );
    }),
);
