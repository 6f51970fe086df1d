import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import fc from "fast-check";
import { Client } from "../../lib/messaging/client/mod.ts";
import { ClusterError, type Json, type JsonObject } from "../../lib/base/core/mod.ts";
import { ASSETS } from "../../lib/console_api/page_assets.ts";
import { workerRange } from "../../lib/hosting/workers/configuration/mod.ts";
import { run } from "../support/cli_harness.ts";
import { LocalCluster } from "../support/local_cluster.ts";

/** See `Action` in the page's `actions.js`. */
interface Action {
  readonly label: string;
  readonly confirm?: string;
  command(values: string[]): string;
  run(values: string[], progress: () => void): Promise<string>;
}

interface Button {
  readonly props: { title: string; children: string; onClick(event: object): void };
}

/** The page's modules are checked against the DOM's types, so their names are computed. */
const load = (file: string) =>
  import(new URL(`../../lib/console_api/page/${file}`, import.meta.url).href);

/** Three members with the program `x`. They record every call that changes something. */
async function recordingCluster() {
  let url = "";
  const cluster = new LocalCluster();
  const ada = await cluster.found({
    name: "ada",
    http: 0,
    onEvent(event) {
      if (event.event === "page") url = event.url;
    },
  });
  for (const name of ["bob", "eve"]) await cluster.join(ada, { name });
  await cluster.settled();
  const { call } = Client.prototype;
  const state = { calls: [] as object[], failing: "", silent: "" };
  Client.prototype.call = function ({ service, node, body }): Promise<Json> {
    const name = ada.members.find(({ id }) => id === node)?.name;
    // These differ by design: who asks, how a repetition is recognized, and the size of a batch.
    const { user: _user, requestId: _id, limit: _limit, ...fields } = Object(body) as JsonObject;
    if ("sharedAt" in fields) fields["sharedAt"] = "the time of the order";
    if (fields["op"] === "ps") {
      if (name === state.silent) return Promise.reject(new ClusterError("TIMEOUT", "It is slow"));
      return Promise.resolve({ programs: [{ program: "x", services: [], workers: [] }] });
    }
    if (fields["op"] === "show") return Promise.resolve({ live: 2, counts: {} });
    if (fields["op"] === "scale") {
      fields["workers"] = String(workerRange([fields["workers"]].flat().join("..")));
    }
    const request = service.startsWith("muster.") ? fields : body;
    state.calls.push({ service, name, request: JSON.parse(JSON.stringify(request)) });
    if (name !== undefined && name !== state.failing) return Promise.resolve({});
    return Promise.reject(new ClusterError("BAD_REQUEST", "No good"));
  };
  return Object.assign(state, {
    url,
    address: ada.address,
    async [Symbol.asyncDispose]() {
      Client.prototype.call = call;
      await cluster[Symbol.asyncDispose]();
    },
  });
}

/** The arguments that a real shell makes of a displayed command. */
async function argumentsOf(command: string): Promise<string[]> {
  const script = `muster() { printf '%s\\0' "$@"; }; ${command}`;
  const { stdout } = await new Deno.Command("sh", { args: ["-c", script] }).output();
  return new TextDecoder().decode(stdout).split("\0").slice(0, -1);
}

/** Gives the page's modules what they need of a browser. */
function browserAt(url: string): Disposable {
  const before = Object.getOwnPropertyDescriptors(globalThis);
  const { fetch } = globalThis;
  const given = {
    location: { pathname: "/" },
    fetch: (path: string, options: RequestInit) => fetch(new URL(path, url), options),
  };
  for (const [name, value] of Object.entries(given)) {
    Object.defineProperty(globalThis, name, { value, configurable: true });
  }
  return {
    [Symbol.dispose]() {
      for (const name of Object.keys(given)) {
        Object.defineProperty(globalThis, name, before[name] as PropertyDescriptor);
      }
    },
  };
}

/** What is typed into each dialog. A dash, a quote or a space must stay text. */
const TYPED: Record<string, string[][]> = {
  "Scale": [["4"], ["1..8"]],
  "Signal": [["ok", '{"by":"o\'hara"}'], ["--kill", "-1"]],
  "Run again": [[""], ["two words"], ["--restart"]],
  "Add job": [["{}", "", "", ""], ["-5", "-a", "$HOME", "--wait"]],
};

Deno.test("every command that the console displays sends what its button does", async () => {
  await using members = await recordingCluster();
  using _browser = browserAt(members.url);
  const [{ store }, { request }, queues, service, schedules, application, cron] = await Promise.all(
    [
      ...["store.js", "api.js", "queue_actions.js"],
      ...["views/service.js", "views/schedules.js", "views/app_releases.js", "views/app_cron.js"],
    ].map(load),
  );
  store.session = { rules: ["admin"] };
  const job = { id: "4fj2k9xa-17", body: 1, events: [{ type: "wait" }], awaitedSignals: [] };
  const buttons: Button[] = [
    service.programActions("x", []),
    application.rollbackButton({ name: "shop" }, { number: 1, state: "previous" }),
    schedules.runButton({ name: "daily" }),
    cron.runNowButton("shop", { program: "report", schedule: "muster.cron:shop:report" }),
    ["queue", "schedule"].map((kind) =>
      [true, false].map((paused) => queues.pauseButton(kind, { name: "mail", paused }))
    ),
    ["dead", "delayed", "waiting"].map((state) => [
      queues.jobActions("mail", { ...job, state }),
      queues.bulkActions("mail", state, 3),
    ]),
    queues.workflowActions("mail", { ...job, state: "waiting" }),
    queues.addJobButton("mail"),
  ].flat(Infinity).filter(Boolean);
  // A schedule's "Run now" is another button than a cron program's.
  const labels = new Set(
    buttons.map(({ props: { children, title } }) =>
      children === "Run now" ? title : children.replace("Resume", "Pause")
    ),
  );
  const declared = Object.values(ASSETS).join().match(/actionButton\(\{/g)?.length;
  assertEquals(labels.size, declared, "a button of the console is missing here");

  // A failure in the middle shows the order, and where it stops.
  members.failing = "bob";
  const compare = async (command: string, press: () => Promise<unknown>) => {
    await press().catch(() => {});
    const pressed = members.calls.splice(0);
    const { err } = await run(await argumentsOf(command), {
      environment: { MUSTER_CLUSTERIP: members.address },
    });
    assertEquals(members.calls.splice(0), pressed, `${command}: ${err}`);
    return pressed;
  };
  for (const { props: { title, onClick } } of buttons) {
    const { changes } = Object.assign(store, { pending: null });
    const done = Promise.withResolvers<void>();
    const listener = () => store.changes > changes && done.resolve();
    addEventListener("storechange", listener);
    onClick({ detail: 1 });
    const action: Action | null = store.pending;
    for (const values of TYPED[action?.label ?? ""] ?? [[]]) {
      const press = () => action?.run(values, () => {}) ?? done.promise;
      assert((await compare(action?.command(values) ?? title, press)).length > 0, title);
    }
    removeEventListener("storechange", listener);
  }
  for (const body of ["{}", "-1", "", "ada"]) {
    const press = () => request("call/greet", { method: "POST", body });
    await compare(service.callCommand("greet", body), press);
  }
});

Deno.test("the CLI and HTTP give the same outcomes", async () => {
  await using members = await recordingCluster();
  const cases: [failing: string, silent: string, statuses: string, httpStatus: number][] = [
    ["", "", "done done done", 200],
    ["ada", "", "failed skipped skipped", 400],
    ["bob", "", "done failed skipped", 500],
    ["", "bob", "done unreachable done", 200],
  ];
  for (
    const [op, ...flags] of [["reload"], ["restart", "--rolling"], ["scale", "2", "--rolling"]]
  ) {
    for (const [failing, silent, statuses, httpStatus] of cases) {
      Object.assign(members, { failing, silent });
      const response = await fetch(`${members.url}api/v1/programs/x/${op}`, {
        method: "POST",
        headers: { "Content-Type": "application/json" },
        body: op === "scale" ? '{"workers":2}' : "{}",
      });
      const { outcomes, message, ...report } = await response.json();
      assertEquals(outcomes.map(({ status }: JsonObject) => status).join(" "), statuses);
      assertEquals([response.status, report.silent.length], [httpStatus, silent === "" ? 0 : 1]);
      assertEquals(report.members.length, statuses.match(/done/g)?.length ?? 0);
      if (httpStatus !== 200) assertStringIncludes(message, `failed on ${failing}`);
      const args = [op as string, "x", ...flags, "--json", "--clusterip", members.address];
      const { code, out } = await run(args);
      assertEquals([code, JSON.parse(out).outcomes], [failing || silent ? 1 : 0, outcomes]);
    }
  }
});

Deno.test("output keeps no control character, and only a plain host becomes a link", async () => {
  using _browser = browserAt("http://127.0.0.1/");
  const [{ plainText }, { originOf, siteLink }] = await Promise.all(
    ["format.js", "views/app_urls.js"].map(load),
  );
  assertEquals(plainText("\r10%\r20%\x1b(B\r\r"), "10% 20%");
  assertEquals(plainText("\x1b[1;31mred\x1b[0m\ta\r\n\x1b]8;;x\x1b\\b\u202e"), "red\ta\nb\ufffd");
  const pieces = fc.constantFrom(..."\x1b\x07\x9b\r\0[];m1a\\");
  fc.assert(
    fc.property(fc.string({ unit: pieces }), (output) => !/\p{Cc}/u.test(plainText(output))),
    { seed: 1 },
  );

  const hrefOf = (host: string, port = 443) =>
    siteLink(originOf({ isTls: true }, host, port)).props?.href;
  assertEquals(hrefOf("shop.example"), "https://shop.example/");
  assertEquals(hrefOf("fd00::1", 8_443), "https://[fd00::1]:8443/");
  for (const host of ["javascript:alert(1)", "a@b", "a/b", "*.shop.example", "a\nb", ""]) {
    assertEquals(hrefOf(host), undefined, host);
  }
});

Deno.test("the console does not count the worker of an unready copy as ready", async () => {
  using _browser = browserAt("http://127.0.0.1/");
  const { readyOf } = await load("views/services.js");
  const copies = [undefined, { isReady: true }, { isReady: false }];
  assertEquals(readyOf(copies.map((copy) => ({ copy, workers: [{ state: "ready" }] }))), "2 of 3");
});

Deno.test("the total of 5xx names the period that was seen, and a command is no error", async () => {
  using _browser = browserAt("http://127.0.0.1/");
  const { trafficStats } = await load("views/web_traffic.js");
  const points = [{ time: 0 }, { time: 5_000, serverErrorsPerSecond: 7, unseenMembers: 1 }];
  const [count, remark] = trafficStats({}, { points })["5xx in the last 5s"];
  assertEquals([count.props.children, remark], ["35", " or more"]);
  assertEquals(trafficStats({}, { points: points.slice(1) })["5xx"], null);

  const { latestErrors } = await load("views/app_logs.js");
  const lines = [{ program: "db/exec", level: "info", text: "runs: psql --set=ON_ERROR_STOP=1" }];
  assertStringIncludes(String(latestErrors({ lines }).props.children), "No stored output");
});
