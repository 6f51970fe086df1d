// The status page: it reads the stream of events, and draws what it tells. Names and values come
// from anybody, so they are set as text, never as HTML.

/** Points of a chart: one a second, ten minutes. */
const POINTS = 600;
/** Seconds that a chart shows at least. */
const FEWEST = 60;
/** Events in the list; the node keeps more. */
const EVENTS = 300;
/** Keys in the table; more of them are a matter for `kv list`. */
const KEYS = 200;
/** Milliseconds between two looks at what no stream tells. */
const LOOK_MS = 2_000;
/** Milliseconds of silence after which the link is lost: one member that hangs takes 3,000. */
const SILENT_MS = 5_000;
/** Milliseconds for which a screen reader finds what it is to say. */
const SAID_MS = 5_000;
/** Milliseconds before a lost link is tried again. */
const RETRY_MS = 500;
/**
 * Milliseconds between two looks of a tab that nobody sees. It keeps no link between them: a
 * browser has six for all tabs of one address, and the next tab would stay empty.
 */
const HIDDEN_MS = 10_000;
const SVG = "http://www.w3.org/2000/svg";
const byId = (id) => document.getElementById(id);

/** An element, with texts and other elements in it. */
function make(tag, properties = {}, ...inside) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(properties)) {
    if (name in element && !name.includes("-")) element[name] = value;
    else element.setAttribute(name, value);
  }
  element.append(...inside);
  return element;
}

/** Replaces the rows of a table or list, but for what is as it was: marked text stays marked. */
function fill(parent, rows) {
  const focused = parent.contains(document.activeElement)
    ? document.activeElement.dataset.of
    : undefined;
  replaceInside(parent, rows);
  // The row that had the focus may stand elsewhere now.
  if (focused === undefined || document.activeElement.dataset.of === focused) return;
  parent.querySelector(`[data-of="${CSS.escape(focused)}"]`)?.focus();
}

function replaceInside(parent, wanted) {
  wanted.forEach((next, at) => {
    const old = parent.childNodes[at];
    if (old === undefined) parent.append(next);
    else if (old.isEqualNode(next)) return;
    else if (old.nodeName === "TR" && next.nodeName === "TR") replaceInside(old, [...next.cells]);
    else old.replaceWith(next);
  });
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
}

const cell = (text, classes = "") => make("td", { className: classes }, text);
const number = (text, classes = "") => cell(text, `number ${classes}`);
const row = (...cells) => make("tr", {}, ...cells);
const nothing = (
  columns,
  text,
) => [row(make("td", { colSpan: columns, className: "quiet" }, text))];

const time = (ms) => ms === null || ms === undefined ? "–" : `${Number(ms.toPrecision(3))} ms`;
const clamp = (value, least, most) => Math.min(most, Math.max(least, value));
const rate = (value) => value > 0 && value < 10 ? value.toFixed(1) : String(Math.round(value));
const bytes = (value) => value === null ? "–" : `${Math.round(value / 2 ** 20)} MiB`;
/** A time of today, or with its date. */
function momentOf(time) {
  const moment = new Date(time);
  return moment.toDateString() === new Date().toDateString()
    ? moment.toLocaleTimeString()
    : moment.toLocaleString();
}
function age(ms) {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 60) return `${seconds}s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m`;
  return seconds < 172_800 ? `${Math.floor(seconds / 3600)}h` : `${Math.floor(seconds / 86_400)}d`;
}

// ── Asking the node ─────────────────────────────────────────────────────────────────────────────

let token = sessionStorage.getItem("token");

function ask(path, options = {}) {
  const headers = { ...options.headers, ...token ? { Authorization: `Bearer ${token}` } : {} };
  return fetch(path, { ...options, headers }).catch((cause) => {
    throw new Error(NO_ANSWER, { cause });
  });
}

/** A document of the node; throws its error. */
async function get(path, options) {
  const response = await ask(path, options);
  const document = await response.json();
  if (response.ok || document === null) return document;
  throw Object.assign(new Error(document.message), document);
}

/** Calls a service of the node that is asked. */
function call(service, body, signal) {
  const headers = { "Content-Type": "application/json" };
  const request = { method: "POST", headers, body: JSON.stringify(body), signal };
  return get(`/api/v1/call/${service}`, request);
}

// ── What the stream tells ───────────────────────────────────────────────────────────────────────

let view = { members: [], master: null };
/** How far the node's clock is ahead of the browser's, in milliseconds. */
let clockOffset = 0;
let numbers = null;
let lastId = "";
/** Of the node, when this page came from it. */
let version;
/** When the node was heard last, and since when it is waited for. */
let heardAt = 0;
let waitingSince = 0;
/** Ends the stream that is read, for one of these reasons. */
let link = new AbortController();
const NO_ANSWER = "The node does not answer";
const SEEN = "nobody looks, and the numbers were told";
const events = [];
const history = [[], [], [], [], []];

const TOLD = {
  members(told) {
    view = told;
    clockOffset = Date.parse(told.time) - Date.now();
    showHealth(told.health);
    showMembers();
  },
  numbers(told) {
    numbers = told;
    const { totals } = told;
    const now = Date.parse(told.time) / 1000;
    const points = [
      now,
      totals.callsPerSecond,
      totals.failuresPerSecond,
      totals.p99Ms,
      totals.commitMs,
    ];
    points.forEach((value, at) => {
      history[at].push(value);
      if (history[at].length > POINTS) history[at].shift();
    });
    showHealth(told.health);
    showMembers();
    if (shownView === "now") showCharts();
    if (document.hidden) link.abort(SEEN);
  },
  event(told) {
    events.unshift(told);
    events.length = Math.min(events.length, EVENTS);
  },
  error(told) {
    throw Object.assign(new Error(told.message), told);
  },
};

/** Reads server-sent events: `EventSource` could not show a token. */
async function listen() {
  link = new AbortController();
  waitingSince = Date.now();
  const response = await ask(
    // The first time it wants all that the node remembers.
    `/api/v1/stream${lastId === "" ? "?since=" : ""}`,
    { headers: lastId === "" ? {} : { "Last-Event-ID": lastId }, signal: link.signal },
  );
  if (!response.ok) {
    const error = await response.json();
    throw Object.assign(new Error(error.message), error, { status: response.status });
  }
  const told = response.headers.get("muster-version");
  // A node that runs another version now has another page, too.
  if (version !== undefined && version !== told) location.reload();
  version = told;
  if (!byId("login").hidden) {
    byId("login").hidden = true;
    void look();
  }
  let text = "";
  for await (const chunk of response.body.pipeThrough(new TextDecoderStream())) {
    heardAt = waitingSince = Date.now();
    showLoss(undefined);
    text += chunk;
    const parts = text.split("\n\n");
    text = parts.pop();
    const [latest] = events;
    for (const part of parts) {
      // Not by a pattern: for those a line ends at U+2028, too, which JSON leaves as it is.
      const field = (name) =>
        part.split("\n").find((line) => line.startsWith(`${name}: `))?.slice(name.length + 2);
      lastId = field("id") ?? lastId;
      TOLD[field("event")]?.(JSON.parse(field("data")));
    }
    if (events[0] !== latest && shownView === "events") showEvents();
  }
}

/** Listens for as long as the page is open. */
async function follow() {
  while (true) {
    let reason = NO_ANSWER;
    try {
      await listen();
    } catch (error) {
      if (error.status === 401 || error.status === 403 || error.code?.startsWith?.("TOKEN_")) {
        await logIn(error);
        continue;
      }
      // The node's own errors have a code in words.
      if (typeof error.code === "string") reason = error.message;
    }
    const isSeen = link.signal.reason === SEEN;
    if (!isSeen) showLoss(reason);
    await new Promise((resolve) => {
      setTimeout(resolve, isSeen ? HIDDEN_MS : RETRY_MS);
      document.onvisibilitychange = resolve;
    });
  }
}

/** Asks the person for a token: it stays in this tab. */
function logIn({ message }) {
  // What was known of the cluster may be wrong by now, and is not for everybody.
  showHealth({ level: "unknown", sentence: "Enter a token to view this cluster" });
  byId("login-error").textContent = token ? message : "";
  byId("login").hidden = false;
  byId("token").focus();
  return new Promise((resolve) => {
    byId("login").onsubmit = (event) => {
      event.preventDefault();
      token = byId("token").value.trim();
      sessionStorage.setItem("token", token);
      byId("token").value = "";
      resolve();
    };
  });
}

// ── Views ───────────────────────────────────────────────────────────────────────────────────────

function showHealth({ level, sentence, alive, members, mayFail, master }) {
  const health = byId("health");
  health.textContent = sentence;
  health.dataset.level = level;
  document.title = `${level === "good" ? "" : "⚠ "}Muster`;
  // The sentence has an age, which a screen reader would say anew each second.
  const said = [level, alive, members, mayFail, master].join();
  if (byId("said").dataset.said === said) return;
  byId("said").dataset.said = said;
  byId("said").textContent = sentence;
  // Who reads on finds the sentence once, with its age of now.
  setTimeout(() => byId("said").textContent = "", SAID_MS);
}

/** Says why what is shown is old; `undefined`: it is of now. */
function showLoss(reason) {
  const isOld = reason !== undefined;
  document.body.classList.toggle("stale", isOld);
  if (isOld) document.title = "⚠ Muster";
  const of = heardAt === 0 ? "" : `: showing data from ${momentOf(heardAt)}`;
  const text = isOld ? reason + of : "";
  // What is set again is said again.
  if (byId("loss").textContent !== text) byId("loss").textContent = text;
}

function showMembers() {
  const isShown = ({ state, role, superseded, removed }) =>
    !superseded && !removed && (state !== "left" || role === "voter") && state !== "guest";
  const told = new Map(numbers?.members.map((each) => [each.member.id, each.numbers]));
  const members = view.members.filter(isShown);
  if (shownView === "now") showRing(members);
  if (shownView !== "members") return;
  fill(
    byId("member-rows"),
    members.map((member) => {
      const counted = member.state === "dead" ? null : told.get(member.id);
      return row(
        make("td", {}, whyButton(member.id, member.name)),
        make("td", { "data-state": member.state }, member.state),
        cell(member.role),
        cell(member.address, "wide"),
        number(age(Date.now() + clockOffset - Date.parse(member.since)), "wide"),
        number(time(member.roundTripMs), "wide"),
        number(counted ? rate(counted.callsPerSecond) : "–"),
        number(counted ? time(counted.p99Ms) : "–", "wide"),
        number(counted ? bytes(counted.residentBytes) : "–", "wide"),
        cell(counted?.version ?? "–", "wide"),
      );
    }),
  );
}

/**
 * A button that tells why a member, or the master, is as it is. `of` tells it from the others in
 * its list: so it keeps the focus when that is drawn anew.
 */
function whyButton(node, text, of = node) {
  return make("button", { type: "button", "data-why": node, "data-of": of }, text);
}

function draw(tag, attributes, ...inside) {
  const element = document.createElementNS(SVG, tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...inside);
  return element;
}

/** What tells states without colours. */
const MARKS = { suspect: "?", dead: "✕" };

/** The members in a ring; each line is the round trip that one of its ends has measured. */
function showRing(members) {
  const ring = byId("ring");
  const radius = members.length === 1 ? 0 : 150;
  const places = new Map(members.map(({ id }, at) => {
    const angle = 2 * Math.PI * at / members.length - Math.PI / 2;
    return [id, { x: 200 + radius * Math.cos(angle), y: 195 + radius * Math.sin(angle) }];
  }));
  const links = [];
  const trips = roundTrips();
  members.forEach((one, at) => {
    // Of a crowd the lines would be a blot.
    for (const other of members.length > 24 ? [] : members.slice(at + 1)) {
      const ms = trips.get(`${one.name} ${other.name}`) ?? trips.get(`${other.name} ${one.name}`);
      const [from, to] = [places.get(one.id), places.get(other.id)];
      const tone = ms === undefined ? "unknown" : ms < 5 ? "near" : ms < 50 ? "far" : "slow";
      const title = draw("title", {}, `${one.name} – ${other.name}: ${time(ms)}`);
      links.push(draw("line", { x1: from.x, y1: from.y, x2: to.x, y2: to.y, class: tone }, title));
    }
  });
  const nodes = members.flatMap((member) => {
    const { x, y } = places.get(member.id);
    const size = members.length > 24 ? 5 : 16;
    const state = { "data-state": member.state };
    const isVoter = member.role === "voter" || member.role === "master";
    const mark = MARKS[member.state] ?? (member.role === "master" ? "★" : "");
    const name = member.name.length > 16 ? `${member.name.slice(0, 15)}…` : member.name;
    return [
      draw(
        "circle",
        { cx: x, cy: y, r: size, ...state },
        draw("title", {}, `${member.name}: ${member.state}`),
      ),
      ...isVoter ? [draw("circle", { cx: x, cy: y, r: size - 4, ...state })] : [],
      draw("text", { x, y: y + 5 }, mark),
      ...members.length > 24 ? [] : [draw("text", { x, y: y + size + 16 }, name)],
    ];
  });
  ring.setAttribute(
    "aria-label",
    `A ring of ${members.length} members; the members table has the same data`,
  );
  ring.replaceChildren(...links, ...nodes);
}

/** Round trips in milliseconds, by the names of who measured and whom: no name has a space. */
function roundTrips() {
  const trips = new Map();
  for (const { member, numbers: told } of numbers?.members ?? []) {
    for (const [other, ms] of Object.entries(told?.roundTripsMs ?? {})) {
      trips.set(`${member.name} ${other}`, ms);
    }
  }
  return trips;
}

const CHARTS = [
  ["Calls per second", 1, rate, [["failed", 2, "--bad"], ["calls", 1, "--accent"]]],
  ["Call latency, p99", 3, time, [["p99", 3, "--accent"]]],
  ["Write latency", 4, time, [["commit", 4, "--accent"]]],
];
const charts = [];
const momentsOf = (_, seconds) => seconds.map((each) => momentOf(each * 1000));

function showCharts() {
  const box = byId("charts");
  const width = box.clientWidth;
  if (charts.length === 0) {
    for (const [title, , , series] of CHARTS) {
      const value = make("b", {}, "–");
      const place = make("div");
      box.append(make("h3", {}, title, value), place);
      const axis = { stroke: colourOf("--quiet"), grid: { stroke: colourOf("--line"), width: 1 } };
      const options = {
        width,
        height: 110,
        legend: { show: false },
        cursor: { show: false },
        scales: {
          x: { range: (_, first, last) => [clamp(first, last - POINTS, last - FEWEST), last] },
          y: { range: (_, __, most) => [0, Math.max(1, most * 1.1)] },
        },
        axes: [{ ...axis, size: 28, space: 100, values: momentsOf }, { ...axis, size: 46 }],
        series: [
          {},
          ...series.map(([label, , tone]) => ({
            label,
            stroke: colourOf(tone),
            width: 1.5,
            spanGaps: false,
            points: { show: false },
          })),
        ],
      };
      charts.push({ value, plot: new uPlot(options, [[], ...series.map(() => [])], place) });
    }
  }
  CHARTS.forEach(([, main, format, series], at) => {
    const { value, plot } = charts[at];
    value.textContent = format(history[main].at(-1) ?? null);
    if (plot.width !== width) plot.setSize({ width, height: 110 });
    plot.setData([history[0], ...series.map(([, of]) => history[of])]);
  });
}

// The system turns from light to dark while the page is open.
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
  charts.length = 0;
  byId("charts").replaceChildren();
  if (shownView === "now" && numbers !== null) showCharts();
});

/** What a colour of the style sheet is, in the light or the dark. */
function colourOf(name) {
  const probe = make("span", { hidden: true });
  probe.style.color = `var(${name})`;
  document.body.append(probe);
  const { color } = getComputedStyle(probe);
  probe.remove();
  return color;
}

function showEvents() {
  fill(
    byId("event-rows"),
    events.map((event) => {
      const of = event.event === "master" ? "master" : event.member?.id;
      return make(
        "li",
        {},
        make("time", { dateTime: event.time }, momentOf(event.time)),
        of === undefined ? event.text : whyButton(of, event.text, `${event.time} ${event.text}`),
      );
    }),
  );
}

async function showServices(signal) {
  const { services } = await get("/api/v1/services", { signal });
  const rows = services.map((each) =>
    row(
      cell(each.service),
      number(String(each.members.length), "wide"),
      number(rate(each.callsPerSecond)),
      number(rate(each.failuresPerSecond), each.failuresPerSecond > 0 ? "bad" : ""),
      number(time(each.p50Ms), "wide"),
      number(time(each.p99Ms)),
      number(String(each.running), "wide"),
      number(String(each.waiting), "wide"),
    )
  );
  fill(byId("service-rows"), rows.length > 0 ? rows : nothing(8, "No member offers a service"));
  const { programs } = await get("/api/v1/programs", { signal });
  const programRows = programs.map(({ program, member, state, workers, waiting }) => {
    const sum = (of) => String(workers.reduce((total, worker) => total + of(worker), 0));
    return row(
      cell(program),
      cell(member.name, "long"),
      make("td", { "data-state": state }, state),
      number(`${sum((worker) => worker.state === "ready")} of ${workers.length}`),
      number(String(waiting), "wide"),
      number(sum(({ calls }) => calls), "wide"),
      number(sum(({ restarts }) => restarts)),
    );
  });
  fill(
    byId("program-rows"),
    programs.length > 0 ? programRows : nothing(7, "No programs are running"),
  );
}

async function showKeys(signal) {
  const prefix = byId("prefix").value;
  const { entries, more } = await get(
    // Of the nearest copy: that one can be read without a majority, too.
    `/api/v1/kv?stale&limit=${KEYS}&prefix=${encodeURIComponent(prefix)}`,
    { signal },
  );
  const rows = entries.map(({ key, value, revision, version }) =>
    row(
      cell(key),
      cell(
        typeof value === "string" ? value.slice(0, 500) : JSON.stringify(value).slice(0, 500),
        "long",
      ),
      number(String(revision)),
      number(String(version), "wide"),
    )
  );
  fill(byId("key-rows"), rows.length > 0 ? rows : nothing(4, "There is no such key"));
  byId("more-keys").textContent = more ? `The first ${KEYS}; there are more` : "";
}

async function showLocks(signal) {
  const { locks } = await get("/api/v1/locks", { signal });
  const rows = locks.map(({ name, holder, token: fence, waiters }) =>
    row(
      cell(name),
      cell(holder.owner ?? `lease ${holder.lease}`, "long"),
      number(String(fence)),
      number(`${Math.round(holder.ttlMs / 1000)}s`),
      cell(waiters.length === 0 ? "nobody" : String(waiters.length)),
    )
  );
  fill(byId("lock-rows"), rows.length > 0 ? rows : nothing(5, "No lock is held"));
  const { leases } = await get("/api/v1/leases", { signal });
  const leaseRows = leases.map(({ lease, owner, ttlMs, keyCount, keys }) =>
    row(
      number(String(lease)),
      cell(owner ?? "–"),
      number(`${Math.round(ttlMs / 1000)}s`),
      cell(`${keys.join(", ")}${keyCount > keys.length ? `, … (${keyCount} keys)` : ""}`, "long"),
    )
  );
  fill(byId("lease-rows"), leases.length > 0 ? leaseRows : nothing(4, "There are no leases"));
}

async function showSecurity(signal) {
  const box = byId("security-text");
  const { security } = await get("/api/v1/status", { signal });
  if (security === undefined) {
    const text = "This cluster is open to anyone who can reach its ports: ";
    return fill(box, [
      make("p", {}, text, make("code", {}, "muster --secure"), " creates a secured one"),
    ]);
  }
  const { tokens } = await call("muster.security", { op: "token-list" }, signal);
  const { authorities } = await call("muster.security", { op: "ca-status" }, signal);
  const day = (ms) => ms === null || ms === undefined ? "–" : new Date(ms).toLocaleString();
  const table = (titles, rows) =>
    make(
      "table",
      {},
      make("thead", {}, row(...titles.map((title) => make("th", {}, title)))),
      make("tbody", {}, ...rows),
    );
  fill(box, [
    table(
      ["Authority", "Signs"],
      authorities.map(({ pin, signs }) => row(cell(pin.slice(0, 12)), cell(signs ? "yes" : "no"))),
    ),
    table(
      ["Token", "For", "Until", "Note"],
      tokens.map(({ id, kind, roles, expiresAt, note }) =>
        row(
          cell(id),
          cell(kind === "client" ? (roles ?? []).join(", ") : kind),
          cell(day(expiresAt)),
          cell(note ?? ""),
        )
      ),
    ),
    make(
      "p",
      { className: "command" },
      make("code", {}, "muster token list"),
      " ",
      make("code", {}, "muster ca"),
    ),
  ]);
}

/** Why a member, or the master, is as it is. */
async function showWhy(node) {
  const told = await get(`/api/v1/why/${encodeURIComponent(node)}`);
  const { member } = told;
  const name = node === "master" ? "master" : member.name;
  byId("why-title").textContent = node === "master"
    ? `${member?.name ?? "Nobody"} is the master`
    : `${name}: ${member.state}`;
  const facts = node === "master"
    ? { Term: told.term, ...told.voters.length && { Voters: told.voters.join(", ") } }
    : {
      Address: member.address,
      Id: member.id,
      Role: member.role,
      Tags: Object.entries(member.tags).map(([key, value]) => `${key}=${value}`).join(", ") ||
        "none",
      Services: member.services.join(", ") || "none",
    };
  byId("why-facts").replaceChildren(
    ...Object.entries(facts).flatMap((
      [term, text],
    ) => [make("dt", {}, term), make("dd", {}, String(text))]),
  );
  const names = new Map(view.members.map(({ id, name }) => [id, name]));
  byId("why-events").replaceChildren(
    ...told.events.toReversed().map((event) => {
      const by = (event.by ?? []).map((id) => names.get(id) ?? id).join(", ");
      const what = event.state ?? `${event.name ?? "no master"}, term ${event.term}`;
      const text = `${what}: ${event.cause ?? event.reason}${by === "" ? "" : ` (by ${by})`}`;
      return make(
        "li",
        {},
        make("time", { dateTime: event.time }, momentOf(event.time)),
        text,
      );
    }),
  );
  byId("why").querySelector("code").textContent = `muster why ${
    /^[\w.:-]+$/.test(name) ? name : `'${name}'`
  }`;
  if (!byId("why").open) byId("why").showModal();
}

async function showNotes(signal) {
  const { notes } = await get("/api/v1/status", { signal });
  const looping = (numbers?.members ?? []).flatMap(({ member, numbers: told }) =>
    (told?.crashLooping ?? []).map((program) =>
      `The program ${program} is crash-looping on ${member.name}: muster logs ${program}`
    )
  );
  fill(byId("notes"), [...looping, ...notes].map((note) => make("li", {}, note)));
}

// ── One view at a time ──────────────────────────────────────────────────────────────────────────

const LOOKS = {
  now: showNotes,
  services: showServices,
  state: showKeys,
  locks: showLocks,
  security: showSecurity,
};
let shownView = "now";

function turn() {
  const wanted = location.hash.slice(1);
  shownView = document.querySelector(`main > section[id="${CSS.escape(wanted)}"]`) ? wanted : "now";
  for (const section of document.querySelectorAll("main > section")) {
    section.classList.toggle("shown", section.id === shownView);
  }
  for (const link of document.querySelectorAll("nav a")) {
    if (link.hash === `#${shownView}`) link.setAttribute("aria-current", "page");
    else link.removeAttribute("aria-current");
  }
  showMembers();
  if (shownView === "now" && numbers !== null) showCharts();
  if (shownView === "events") showEvents();
  void look();
}

/** Ends the look that is under way. */
let looking = new AbortController();
let nextLook;

/**
 * Looks at what no stream tells, for the view that is open, again and again; an error stands in its
 * place. A look ends the one before, whose answer would be the older one.
 */
async function look() {
  looking.abort();
  clearTimeout(nextLook);
  if (document.hidden || !byId("login").hidden) return;
  looking = new AbortController();
  const { signal } = looking;
  const section = byId(shownView);
  try {
    await LOOKS[shownView]?.(signal);
    section.querySelector(":scope > .bad")?.remove();
  } catch (error) {
    if (signal.aborted) return;
    const said = section.querySelector(":scope > .bad") ?? make("p", { className: "bad" });
    // Of a node that does not answer at all it stands above already.
    said.textContent = error.message === NO_ANSWER ? "" : error.message;
    section.querySelector("h2").after(said);
  }
  nextLook = setTimeout(look, LOOK_MS);
}

document.body.classList.add("live");
addEventListener("hashchange", turn);
let pressed;
addEventListener("click", ({ target }) => {
  const button = target.closest?.("[data-why]");
  if (button) {
    pressed = button.dataset.of;
    void showWhy(button.dataset.why).catch((error) => byId("loss").textContent = error.message);
  }
});
// The browser gives the focus back to the button, unless that was drawn anew meanwhile.
byId("why").addEventListener("close", () => {
  // It may still be at a button of the dialog, which nobody sees any more.
  if (document.activeElement?.closest("main")) return;
  document.querySelector(`main > .shown [data-of="${CSS.escape(pressed)}"]`)?.focus();
});
byId("prefix").addEventListener("input", () => void look());
setInterval(() => Date.now() - waitingSince > SILENT_MS && link.abort(new Error(NO_ANSWER)), 1_000);
document.addEventListener("visibilitychange", look);
turn();
void follow();
