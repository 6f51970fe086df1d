/** Tests alert channels: URL parsing, formats, and delivery to local HTTP and SMTP servers. */
import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import fc from "fast-check";
import { existsSync } from "node:fs";
import {
  deliver,
  DeliveryError,
  parseChannel,
  readChannel,
  type Receipt,
} from "../../../lib/monitoring/alerts/channels/mod.ts";
import { ANSWER_MS, DELIVERY_MS } from "../../../lib/monitoring/alerts/channels/limits.ts";
import type { AlertsDependencies } from "../../../lib/monitoring/alerts/dependencies.ts";
import { type Item, type Message, Outbox } from "../../../lib/monitoring/alerts/ledger/mod.ts";
import { Courier } from "../../../lib/monitoring/alerts/sending/courier.ts";
import { ClusterError, utf8Bytes } from "../../../lib/base/core/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { inFolder } from "../../support/in_folder.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { AIOSMTPD, MailServer } from "../../support/alerts/mail_server.ts";
import { SECRET, Webhook } from "../../support/alerts/webhook.ts";

/** An oversized alert whose text has mentions, markup and a mail header, all to be escaped. */
const ITEM: Item = {
  state: "firing",
  id: "a",
  code: "MEMBER_DOWN",
  subject: { kind: "member", name: "ada" },
  severity: "critical",
  since: 0,
  message: "<!channel> ``` @everyone é\r\nBcc: eve@shop.test",
  next: "muster why ada",
  effects: Array(5).fill("語&".repeat(120)),
};
const MESSAGE: Message = {
  id: "1",
  cluster: "c",
  clusterName: "c",
  from: "ada",
  at: 0,
  isTest: false,
  items: Array(10).fill(ITEM),
  omitted: 990,
  dropped: 0,
};

function send(
  given: Parameters<typeof parseChannel>[0],
  message = MESSAGE,
  clock = new ManualClock(),
): Promise<Receipt> {
  return deliver(clock, parseChannel(given), message, new AbortController().signal);
}

Deno.test("a channel's kind is detected from its URL, and no error quotes the URL", () => {
  const kinds = {
    slack: "https://hooks.slack.com/services/T/B/x",
    discord: "https://discord.com/api/webhooks/1/x?thread_id=2",
    ntfy: " https://ntfy.sh/x\r\n",
    mail: "smtp://me@shop.test:x@mail.test?to=a@shop.test,b@shop.test",
    teams: "'https://a.b.environment.api.powerplatform.com:443/workflows/x?sig=y'",
    mattermost: `export URL="https://chat.test/hooks/${"a".repeat(26)}"`,
    rocketchat: `<https://chat.test/hooks/${"a".repeat(24)}/x>`,
    googlechat: "https://chat.googleapis.com/v1/spaces/x/messages?key=y&token=z",
    telegram: "https://api.telegram.org/bot1:x/sendMessage\\?chat_id\\=2",
    webhook: "https://hooks.slack.com.shop.test/x",
  };
  for (const [kind, url] of Object.entries(kinds)) assertEquals(parseChannel({ url }).kind, kind);
  const refusals = {
    "ntfy.sh/x": "must start with",
    "https://ntfy.sh/": "its topic",
    "https://discord.com/channels/1/2": "/api/webhooks",
    "tgram://1:x/2": "Telegram needs https",
    "mailtos://me:x@shop.test": "Mail needs smtp",
    "https://teams.microsoft.com/_#/conversations/x": "Workflows",
    "https://chat.test/#/room/x": "a page in a browser",
    "https://api.telegram.org/bot1:x/getUpdates": "sendMessage",
    "https://api.telegram.org/bot1:x/sendMessage": "chat_id",
    "https://open.feishu.cn/x": "Feishu is not supported",
    "smtp://me:12?b@mail.test?to=a@b.test": "percent-encode",
    "smtp://mail.test?from=Ops <a@b.test>&to=a@b.test": "without names",
    "https://hc-ping.com/x": "--heartbeat",
    "https://a.test\nhttps://b.test": "one valid URL",
    "smtp://me:a#b@mail.test": "percent-encode",
    "smtp://mail.test?from=a@b.test&to=a@b.test%0d%0aDATA": "addresses",
    "smtp://mail.test?from=a@b.test&too=a@b.test": "options",
    "smtp://a@b.test:x@mail.test?to=a@b.test&tls=off": "never sent",
  };
  for (const [url, why] of Object.entries(refusals)) {
    assertThrows(() => parseChannel({ url }), ClusterError, why);
  }
  const heartbeats = {
    [kinds.discord]: "without --heartbeat",
    "https://hc-ping.com/x/fail": "never reports success",
    "https://kuma.test/dashboard/1": "push URL",
  };
  for (const [url, why] of Object.entries(heartbeats)) {
    assertThrows(() => parseChannel({ url, kind: "heartbeat" }), ClusterError, why);
  }
  const pieces = fc.array(fc.constantFrom(SECRET, "to=", "from=", "a@b.test", ...":@/?&%[ é'#"));
  const property = fc.property(fc.constantFrom("https", "smtp"), pieces, (scheme, rest) => {
    try {
      const channel = parseChannel({ url: `${scheme}://${rest.join("")}` });
      assertEquals(parseChannel(channel), channel);
    } catch (error) {
      assert(error instanceof ClusterError && !error.message.includes(SECRET), String(error));
    }
  });
  fc.assert(property, { seed: 1, numRuns: 1_000 });
});

Deno.test("each service gets a message within its limits, with markup escaped", async () => {
  await using hook = new Webhook();
  for (const kind of ["slack", "discord", "ntfy", "webhook", "heartbeat"] as const) {
    await send({ kind, url: hook.url(kind).replace("//", "//:tk%2F1@") });
  }
  const [slack, discord, ntfy, json] = hook.received.map(({ body }) => JSON.parse(body || "0"));
  const block = slack.blocks[0].text;
  assert(block.type === "plain_text" && block.text.length <= 3_000);
  assert(!JSON.stringify(slack).includes("<"));
  assert(discord.content.length <= 2_000 && discord.content.split("```").length === 3);
  assertEquals(discord.allowed_mentions, { parse: [] });
  assertEquals(hook.requests("discord")[0]?.url.search, "?wait=true");
  assert(ntfy.topic === "ntfy" && utf8Bytes(ntfy.message) <= 4_096);
  assertEquals(hook.requests("")[0]?.headers.get("authorization"), `Basic ${btoa(":tk/1")}`);
  for (const text of [block.text, discord.content, ntfy.message]) {
    assertMatch(text, /Critical: .*\nNext: muster why ada\n[^]*And 999 more/);
  }
  assertEquals(json.items, MESSAGE.items);
  assertEquals(hook.requests("heartbeat")[0]?.method, "GET");
});

Deno.test("Mattermost, Rocket.Chat, Google Chat, Telegram and Teams get the text", async () => {
  await using hook = new Webhook();
  await send(readChannel({ kind: "slack", url: hook.url(`hooks/${"a".repeat(26)}`) }));
  await send(readChannel({ kind: "webhook", url: hook.url(`hooks/${"a".repeat(17)}/token`) }));
  await send({ kind: "googlechat", url: hook.url("google") });
  await send({ kind: "telegram", url: hook.url("bot?chat_id=-1&text=hi&parse_mode=HTML") });
  await send({ kind: "teams", url: hook.url("teams") });
  const [mattermost, rocket, google, telegram, teams] = hook.received.map(({ body }) =>
    JSON.parse(body)
  );
  assertMatch(google.text, /^```\n[^`<]*Next: muster why ada[^`<]*```$/);
  assert(!google.text.includes("@everyone") && utf8Bytes(google.text) < 4_000);
  assertEquals([mattermost.text, rocket.text], [google.text, google.text]);
  assertEquals([google, telegram].map(Object.keys), [["text"], ["chat_id", "text"]]);
  assertMatch(telegram.text, /Next: muster why ada/);
  assertEquals(teams.attachments[0].content.body[1].inlines[0].text, "Next: muster why ada");
  assertEquals([rocket.items, teams.items], [MESSAGE.items, MESSAGE.items]);
});

Deno.test("a 200 whose body reports a failure fails, but one with an endless body succeeds", async () => {
  await using hook = new Webhook();
  const url = hook.url("check");
  const answers = {
    "OK (not found)": "no such check",
    "OK (rate limited)": "too many",
    "Microsoft Teams endpoint returned HTTP error 429": "Teams did not",
    '{"errcode":40035}': "reports a failure",
  };
  for (const [answer, why] of Object.entries(answers)) {
    hook.answers.set("check", answer);
    await assertRejects(() => send({ kind: "heartbeat", url }), DeliveryError, why);
  }
  const endless = new TransformStream<Uint8Array, Uint8Array>();
  const writer = endless.writable.getWriter();
  hook.answers.set("check", endless.readable);
  const clock = new ManualClock();
  const sending = send({ url }, MESSAGE, clock);
  await writer.write(new Uint8Array(1));
  await eventually("the body is awaited", () => clock.due.length === 2);
  clock.advance(ANSWER_MS);
  await sending;
  await writer.close().catch(() => {});
});

Deno.test("doubtful webhooks that may work get at most a warning", async () => {
  await using hook = new Webhook();
  assertEquals(parseChannel({ url: "https://hooks.slack.com/triggers/x" }).kind, "slack");
  const monitor = await send({ url: hook.url("api/push/0123456789?status=down") });
  assertMatch(String(monitor.caveat), /--heartbeat/);
  const url = hook.url("own");
  hook.answers.set("own", '{"ok":false}');
  assertMatch(String((await send({ url })).caveat), /reports a failure/);
  await assertRejects(() => send({ kind: "slack", url }), DeliveryError, "reports a failure");
});

Deno.test("failing channels delay no other, and get their messages later", async () => {
  await using hook = new Webhook();
  hook.faults.set("hangs", "hang")
    .set("redirects", { status: 307, headers: { location: hook.url("elsewhere") } })
    .set("limits", { status: 429, headers: { "retry-after": "600" } })
    .set("fails", { status: 500 });
  const names = [...hook.faults.keys(), "works"];
  const clock = new ManualClock();
  const logged: object[] = [];
  const dependencies = {
    node: {
      ports: { clock, ids: { next: () => crypto.randomUUID() } },
      self: { name: "ada" },
      events: { emit: (event: object) => logged.push(event) },
    },
    membership: { cluster: "c", member: () => undefined },
    history: { share: () => {} },
    secrets: {
      own: () => names.map((name) => ({ name })),
      ownValue: (_: string, name: string) => JSON.stringify(parseChannel({ url: hook.url(name) })),
    },
  } as unknown as AlertsDependencies;
  const outbox = new Outbox();
  let attempts = 0;
  const courier = new Courier(dependencies, outbox, new AbortController().signal, () => attempts++);
  const advance = (time: number, expected: number) => {
    clock.advance(time);
    return eventually(`${expected} attempts have ended`, () => attempts === expected);
  };
  courier.enqueue(MESSAGE);
  courier.flush();
  await advance(0, 4);
  await eventually("all have a request", () => hook.received.length === names.length);
  assertEquals(hook.messages("works").length, 1);
  await advance(DELIVERY_MS, 7);
  assertEquals(names.map((name) => outbox.recipient(name).error), [
    "it did not answer within 15 s",
    "it answered 307 (redirects are not followed)",
    "it answered 429 (too many requests)",
    "it answered 500",
    null,
  ]);
  assert(!courier.isEveryChannelFailing);
  outbox.failed("works", "it answered 500", 0);
  assert(!courier.isEveryChannelFailing, "a failed test alone is never retried");
  names.pop();
  assert(courier.isEveryChannelFailing);

  hook.faults.clear();
  await advance(599_000, 10);
  assertEquals(hook.requests("limits").length, 1);
  await advance(600_000, 11);
  for (const name of names) assertEquals(hook.messages(name), hook.messages("works"));
  assertEquals(outbox.messages, []);
  assertEquals(hook.requests("elsewhere"), []);
  assert(logged.length === 4 && !JSON.stringify(logged).includes(SECRET));
});

Deno.test("delivery to a silent mail server times out, and closes the connection", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  for (const scheme of ["smtp", "smtps"]) {
    const clock = new ManualClock();
    const url = `${scheme}://127.0.0.1:${listener.addr.port}?from=a@b.test&to=a@b.test`;
    const why = scheme === "smtp" ? "needs smtps://" : "15 s";
    const sending = assertRejects(() => send({ url }, MESSAGE, clock), DeliveryError, why);
    using connection = await listener.accept();
    const read = () => connection.read(new Uint8Array(4_096)).catch(() => null);
    if (scheme === "smtps") await read();
    clock.advance(DELIVERY_MS);
    await sending;
    while (await read() !== null);
  }
});

Deno.test("mail reaches a real server, and only over verified TLS unless that is off", {
  ignore: !existsSync(AIOSMTPD) && !Deno.env.get("CI"),
}, () =>
  inFolder(async (folder) => {
    await using server = new MailServer(folder);
    const ca = Deno.readTextFileSync(server.caFile);
    const plain = await server.url("plain");
    const starttls = await server.url("starttls");
    const tls = await server.url("tls");
    const mistakes = [
      { url: starttls, why: "certificate is not trusted" },
      { url: tls, why: "certificate is not trusted" },
      { url: tls.replace("127.0.0.1", "localhost"), ca, why: "certificate is not trusted" },
      { url: starttls.replace(SECRET, "wrong"), ca, why: "535 to the login" },
      { url: starttls.replace("smtp", "smtps"), ca, why: "check the scheme" },
      { url: plain.replace("&tls=off", ""), why: "STARTTLS" },
      { url: plain.replace("ops+a", "nobody"), why: "550 to the sender or a recipient" },
    ];
    for (const { why, ...given } of mistakes) {
      await assertRejects(() => send(given), DeliveryError, why);
    }
    for (const url of [plain, starttls, tls]) await send({ url, ca });
    await eventually("three mails arrive", () => server.mails.length === 3);
    for (const { to, headers, text } of server.mails) {
      assertEquals(to, ["ops+a@shop.test"]);
      assertEquals(headers["Bcc"], undefined);
      assertMatch(String(headers["Subject"]), /^\[muster\] Critical: .* é.*999 more/);
      assertMatch(text, /Next: muster why ada/);
    }
    const partly = { url: `${plain}&to=nobody@shop.test` };
    await assertRejects(() => send(partly, { ...MESSAGE, isTest: true }), DeliveryError, "1 of 2");
  }));
