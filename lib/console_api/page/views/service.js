import { actionButton, jsonProblem } from "../actions.js";
import { ApiError, post, request, url, useQuery } from "../api.js";
import {
  badge,
  box,
  card,
  form,
  json,
  link,
  loaded,
  memberLink,
  table,
  view,
} from "../components.js";
import { bytes, cli, duration, latency, number, plainText, plural, timestamp } from "../format.js";
import { h, useState } from "../libraries.js";
import { lacking, may } from "../store.js";
import { overridesOf, workersOf } from "./services.js";
import { ProgramUsage } from "./usage.js";
import { webCard } from "./web_traffic.js";

/** @import { Query } from "../api.js" */
/** @import { AskedMember, ClusterPrograms } from "../../../messaging/client/surveys/mod.ts" */
/** @import { MemberProgram, ServiceDocument } from "../../../messaging/client/surveys/mod.ts" */

/**
 * @typedef {{ at: number, member: AskedMember }} Origin
 * @typedef {Origin & { seq: number, worker: number, level?: string, text: string }} LogLine
 * @typedef {{ to: string, equals?: unknown, range?: unknown[], percent?: number }} RouteRule
 */

/** @param {{ name: string }} props A service, or a program: one that crashes offers no service. */
export function Service({ name }) {
  /** @type {Query<ServiceDocument>} */
  const service = useQuery(url`services/${name}`);
  /** @type {Query<ClusterPrograms>} */
  const { data } = useQuery("programs");
  const running = (data?.programs ?? []).filter(({ program, services }) =>
    program === name || services.includes(name)
  );
  const programs = [...Map.groupBy(running, ({ program }) => program)];
  const isOnlyProgram = running.length > 0 && service.error?.status === 404;
  // A web program takes no calls.
  const isOnlyWeb = isOnlyProgram && running.some(({ http }) => http);
  return view(
    {
      title: name,
      parents: [link("services", "Services")],
      status: [...new Set(running.map(({ state }) => state))].map(badge),
    },
    service.data?.description && h("p", null, service.data.description),
    !isOnlyProgram && card("Traffic", cli("services", name), loaded(service, trafficTable)),
    webCard(running),
    programs.map(([program, instances]) => [
      instances.flatMap((instance) =>
        overridesOf(instance).map((text) =>
          box("notice doubtful", `${program} on ${instance.member.name} is ${text}`)
        )
      ),
      card("Workers", programActions(program, instances), workerTable(instances)),
      h(ProgramUsage, { kind: "program", name: program }),
      h(Logs, { program }),
    ]),
    !isOnlyWeb && h(RecentErrors, { name }),
    !isOnlyWeb && box(
      "columns",
      may("call", name)
        ? h(CallForm, { name })
        : card("Try a call", null, box("empty", `A call needs the right call:${name}`)),
      h(Routes, { name }),
      Boolean(service.data?.policy) && card("Call policy", null, json(service.data?.policy)),
    ),
  );
}

/** @param {ServiceDocument} service */
function trafficTable(service) {
  return table(service.members, [
    ["Member", ({ member }) => memberLink(member)],
    [
      "Circuit breakers",
      ({ breakers }) =>
        breakers.map(({ by, state }) => `${state} on ${by.name}`).join(", ") || "closed",
      "wide",
    ],
    ["Calls/s", (row) => number(row.callsPerSecond), "number"],
    ["Errors/s", (row) => number(row.failuresPerSecond), "number"],
    ["p50", (row) => latency(row.p50Ms), "number wide"],
    ["p99", (row) => latency(row.p99Ms), "number"],
    ["In flight", (row) => number(row.running), "number wide"],
    ["Queued", (row) => number(row.waiting), "number wide"],
  ], "No member offers this service");
}

/** @param {MemberProgram[]} instances */
function workerTable(instances) {
  const rows = instances.flatMap((instance) => {
    const { program, member, http } = instance;
    return workersOf(instance)
      .map((worker) => ({ ...worker, program, member, calls: http ? null : worker.calls }));
  });
  return table(rows, [
    ["Worker", ({ program, worker }) => `${program}#${worker}`],
    ["Member", ({ member }) => memberLink(member)],
    ["State", ({ state }) => badge(state)],
    ["For", ({ sinceMs }) => duration(sinceMs), "wide"],
    ["PID", ({ pid }) => pid, "number wide"],
    ["Calls", ({ calls }) => number(calls), "number wide"],
    ["Memory", ({ memoryBytes }) => bytes(memoryBytes), "number wide"],
    ["Restarts", ({ restarts }) => number(restarts), "number"],
  ], "No workers are running");
}

/**
 * @param {string} program
 * @param {MemberProgram[]} instances
 */
export function programActions(program, instances) {
  /** @type {(op: string, verb: string, body?: object) => Promise<string>} */
  const order = async (op, verb, body) => {
    const reply = await post(url`programs/${program}/${op}`, body);
    const dead = reply.outcomes.filter((/** @type {{ status: string }} */ { status }) =>
      status === "dead"
    );
    const missed = reply.silent.length + dead.length;
    const rest = missed > 0 ? `; ${missed} did not answer` : "";
    return `${verb} ${program} on ${plural(reply.members.length, "member")}${rest}`;
  };
  const lacks = lacking(["operate"]);
  return [
    actionButton({
      label: "Reload",
      lacks,
      command: () => cli("reload", program),
      run: () => order("reload", "Reloaded"),
    }),
    actionButton({
      label: "Scale",
      lacks,
      confirm:
        'The setting lasts until the configuration changes "workers" or the member restarts.',
      inputs: [{
        label: "Workers per member, such as 4 or 1..8",
        value: instances[0]?.scaledWorkers ?? `${instances[0]?.workers.length || 1}`,
      }],
      command: ([workers = ""]) => cli("scale", program, workers, { rolling: true }),
      run: ([workers]) => order("scale", "Scaled", { workers }),
    }),
    actionButton({
      label: "Restart",
      lacks,
      isDestructive: true,
      confirm:
        `One member at a time, this stops the workers of ${program} after their current calls, ` +
        "and starts new ones.",
      command: () => cli("restart", program, { rolling: true }),
      run: () => order("restart", "Restarted"),
    }),
  ];
}

/** @param {{ program: string }} props */
function Logs({ program }) {
  /** @type {Query<{ lines: LogLine[] }>} */
  const live = useQuery(may("operate") && url`programs/${program}/logs`);
  const [frozen, setFrozen] = useState(/** @type {typeof live | null} */ (null));
  if (!may("operate")) return card("Logs", null, box("empty", "Logs need the operate right"));
  const line = (/** @type {LogLine} */ { at, seq, member, worker, level, text }) =>
    h(
      "div",
      { key: `${member.id} ${seq}`, "data-level": level },
      h("span", { class: "wide" }, `${timestamp(at)} ${member.name} #${worker}  `),
      plainText(text),
    );
  const toggle = h(
    "button",
    { onClick: () => setFrozen(frozen ? null : live) },
    frozen ? "Follow" : "Freeze",
  );
  return card(
    "Logs",
    toggle,
    loaded(
      frozen ?? live,
      ({ lines }) =>
        lines.length === 0
          ? box("empty", "No output yet")
          : h("div", { class: "log", tabIndex: 0 }, box("", lines.map(line))),
    ),
  );
}

/** @param {{ name: string }} props */
function RecentErrors({ name }) {
  /** @type {Query<{ errors: (Origin & { code: string, message: string })[] }>} */
  const recent = useQuery(may("operate") && url`errors/${name}`);
  if (!may("operate")) {
    return card("Recent errors", null, box("empty", "Error messages need the operate right"));
  }
  return card(
    "Recent errors",
    null,
    loaded(recent, ({ errors }) => {
      const groups = Map.groupBy(errors.toReversed(), ({ code, message }) => code + message);
      const rows = [...groups.values()].flatMap(([last, ...rest]) =>
        last ? [{ ...last, count: rest.length + 1 }] : []
      );
      return table(rows, [
        ["Last seen", ({ at }) => timestamp(at)],
        ["Member", ({ member }) => memberLink(member), "wide"],
        ["Code", ({ code }) => h("span", { class: "badge bad" }, code), "wide"],
        ["Message", ({ code, message }) => h("pre", null, message || code), "fill"],
        ["Count", ({ count }) => count, "number wide"],
      ], "No failed calls");
    }),
  );
}

/** @param {{ name: string }} props */
function Routes({ name }) {
  const [base = name] = name.split("@");
  /** @type {Query<{ value: { by?: string, rules?: RouteRule[], else?: string } }>} */
  const route = useQuery(url`kv/${`$route/${base}`}?stale`);
  if (route.error?.status === 404) {
    return card("Routes", null, box("empty", "No routes: calls go straight to this service"));
  }
  const target = (/** @type {RouteRule} */ { to }) => {
    const service = to === "" ? base : `${base}@${to}`;
    return link(url`services/${service}`, service);
  };
  return card(
    "Routes",
    null,
    loaded(
      route,
      ({ value: { by, rules = [], else: to } }) =>
        table(to === undefined ? rules : [...rules, { to }], [
          ["First match", (rule) => conditionOf(rule, by || "body"), "fill"],
          ["Goes to", target],
        ], "No rules"),
    ),
  );
}

/**
 * @param {RouteRule} rule
 * @param {string} field
 */
function conditionOf({ equals, range, percent }, field) {
  if (percent !== undefined) return `${percent}% of calls`;
  const values = [range ?? equals].flat().map((value) => JSON.stringify(value));
  if (range === undefined) {
    return equals === undefined ? "Otherwise" : `${field} is ${values.join(" or ")}`;
  }
  const [from, below] = values;
  return (from === "null" ? "" : `${from} ≤ `) + field + (below === "null" ? "" : ` < ${below}`);
}

/**
 * Without `--any`, the CLI would take a body that is not JSON for the name of a service.
 *
 * @param {string} name
 * @param {string} body
 */
export function callCommand(name, body) {
  return body === ""
    ? cli("call", name)
    : cli("call", name, body, { any: jsonProblem(body) !== "" });
}

/** @param {{ name: string }} props */
function CallForm({ name }) {
  const [body, setBody] = useState("{}");
  const [isBusy, setBusy] = useState(false);
  const [reply, setReply] = useState(/** @type {import("../libraries.js").Content} */ (null));
  const send = async () => {
    if (isBusy) return;
    setBusy(true);
    setReply(null);
    try {
      // Sent as typed: parsing it here would round large numbers before the node can refuse them.
      const response = await request(url`call/${name}`, { method: "POST", body });
      setReply(json(await response.json()));
    } catch (thrown) {
      const { code, message } = ApiError.from(thrown);
      setReply(h("pre", { class: "bad" }, `${code} ${message}`.trim()));
    }
    setBusy(false);
  };
  const onInput = (/** @type {Event} */ { target }) => {
    if (target instanceof HTMLTextAreaElement) setBody(target.value);
  };
  return card(
    "Try a call",
    null,
    form(
      send,
      h(
        "label",
        null,
        "Request body (JSON)",
        h("textarea", { rows: 3, spellcheck: false, value: body, onInput }),
      ),
      h("code", { class: "command" }, callCommand(name, body)),
      box("actions", h("button", { class: "primary", "aria-disabled": isBusy }, "Send")),
    ),
    reply,
  );
}
