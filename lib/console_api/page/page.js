// The console's frame and routing. Routes are URL fragments, which need no help from a proxy.
import { Confirmation, Toast } from "./actions.js";
import { IS_LOCAL, TOKEN_KEY, tokens } from "./api.js";
import { Banner } from "./banner.js";
import { box, icon, link, view } from "./components.js";
import { h, render, useErrorBoundary } from "./libraries.js";
import { LiveConnection } from "./live.js";
import { Navigation, revealSection, SECTIONS } from "./navigation.js";
import { redeem, takeCode } from "./sign_in.js";
import { members, store, update } from "./store.js";
import { Alerts } from "./views/alerts.js";
import { Application } from "./views/application.js";
import { Applications } from "./views/applications.js";
import { Backups } from "./views/backups.js";
import { Databases } from "./views/databases.js";
import { Activity } from "./views/events.js";
import { Job } from "./views/job.js";
import { Keys } from "./views/keys.js";
import { Locks } from "./views/locks.js";
import { Login } from "./views/login.js";
import { Member } from "./views/member.js";
import { Members } from "./views/members.js";
import { Overview } from "./views/overview.js";
import { Queue } from "./views/queue.js";
import { Queues } from "./views/queues.js";
import { Schedules } from "./views/schedules.js";
import { Security } from "./views/security.js";
import { Service } from "./views/service.js";
import { Services } from "./views/services.js";
import { Topics } from "./views/topics.js";
import { Transaction } from "./views/transaction.js";
import { Transactions } from "./views/transactions.js";

const THEME_ICON = "M15 11A6.5 6.5 0 117 3a6.5 6.5 0 008 8";
const VERDICTS = {
  good: "Members healthy",
  doubtful: "Cluster degraded",
  bad: "Cluster unavailable",
};
const prefersDark = matchMedia("(prefers-color-scheme: dark)");

/** @param {{ route: string[] }} props */
function Route({ route: [section, name, tab, id] }) {
  const [error] = useErrorBoundary((thrown) => console.error(thrown));
  if (error) return box("notice bad", `This view cannot be shown: ${error}`);
  switch (section) {
    case "now":
      return h(Overview, null);
    case "members":
      return name ? h(Member, { name }) : h(Members, null);
    case "apps":
      return name ? h(Application, { name, tab }) : h(Applications, null);
    case "databases":
      return h(Databases, { name });
    case "backups":
      return h(Backups, null);
    case "alerts":
      return h(Alerts, null);
    case "services":
      return name ? h(Service, { name }) : h(Services, null);
    case "queues":
      if (!name) return h(Queues, null);
      return id ? h(Job, { queue: name, id }) : h(Queue, { name, tab });
    case "schedules":
      return h(Schedules, null);
    case "transactions":
      return name ? h(Transaction, { id: name }) : h(Transactions, null);
    case "topics":
      return h(Topics, { pattern: name ?? "" });
    case "state":
      return h(Keys, null);
    case "locks":
      return h(Locks, null);
    case "events":
      return h(Activity, null);
    case "security":
      return h(Security, null);
    default:
      return view({ title: "Page not found" }, link("now", "Go to the overview"));
  }
}

function clusterName() {
  return members().map(({ tags }) => tags["cluster"]).find(Boolean) ??
    store.cluster?.cluster?.slice(0, 13);
}

function toggleTheme() {
  const wantsDark = document.documentElement.dataset["theme"] !== "dark";
  if (wantsDark === prefersDark.matches) localStorage.removeItem("muster-theme");
  else localStorage.setItem("muster-theme", wantsDark ? "dark" : "light");
  draw();
}

function signOut() {
  tokens.removeItem(TOKEN_KEY);
  location.reload();
}

function Header() {
  const { health, outage, session } = store;
  const verdict = outage ? "Disconnected" : health ? VERDICTS[health.level] : "Connecting";
  const tone = outage ? "bad" : health?.level ?? "neutral";
  return h(
    "header",
    { class: "top" },
    h("button", { class: "skip", onClick: focusMain }, "Skip to content"),
    box("brand", h("img", { src: "assets/icon.svg", alt: "" }), "Muster"),
    h("span", { class: "cluster", title: `Cluster ${store.cluster?.cluster}` }, clusterName()),
    h("span", { class: `badge dot ${tone}`, "aria-live": "polite" }, verdict),
    box(
      "actions",
      session?.principal && [
        h("code", { class: "wide" }, session.principal),
        !IS_LOCAL && h("button", { onClick: signOut }, "Sign out"),
      ],
      h("button", { "aria-label": "Switch theme", onClick: toggleTheme }, icon(THEME_ICON)),
    ),
  );
}

/** @param {{ route: string[] }} props */
function Console({ route }) {
  const { health, outage, session, pending } = store;
  return box(
    outage ? "frame stale" : "frame",
    h(Header, null),
    h(Navigation, { current: route[0] }),
    h(
      "main",
      { tabIndex: -1 },
      h("p", { id: "loss", class: "notice bad", role: "alert" }, outage),
      health && (route[0] === "now" || health.level !== "good") &&
        h(Banner, { health }),
      session && h(Route, { key: `${viewOf(route)} ${store.visits}`, route }),
    ),
    pending && h(Confirmation, { action: pending }),
    h(Toast, null),
  );
}

/** @param {string} href */
function routeOf(href) {
  try {
    return (new URL(href).hash.slice(1).split("?")[0] || "now").split("/").map(decodeURIComponent);
  } catch {
    return [];
  }
}

/** @param {string[]} route Routes that differ only in their tab are the same view. */
function viewOf([section, name, , id]) {
  return [section, name, id].join();
}

function focusMain() {
  document.querySelector("main")?.focus({ preventScroll: true });
}

function draw() {
  const { login, outage, health } = store;
  const route = routeOf(location.href);
  const subject = route[1] ?? SECTIONS.find(([section]) => section === route[0])?.[1];
  const warning = outage || (health && health.level !== "good") ? "⚠ " : "";
  document.title = login
    ? "Muster"
    : warning + [subject, clusterName(), "Muster"].filter(Boolean).join(" · ");
  document.documentElement.dataset["theme"] = localStorage.getItem("muster-theme") ??
    (prefersDark.matches ? "dark" : "light");
  render(login ? h(Login, login) : h(Console, { route }), document.body);
}

addEventListener("hashchange", ({ oldURL, newURL }) => {
  const pasted = takeCode();
  if (pasted) void redeem(pasted).then(() => store.login?.retry());
  const hasFilter = [oldURL, newURL].some((href) => new URL(href).hash.includes("?"));
  update({ pending: null, visits: store.visits + Number(hasFilter) });
  if (viewOf(routeOf(oldURL)) === viewOf(routeOf(newURL))) return;
  focusMain();
  scrollTo(0, 0);
});
addEventListener("resize", revealSection);
addEventListener("storechange", draw);
document.addEventListener("visibilitychange", draw);
prefersDark.addEventListener("change", draw);
const code = takeCode();
document.body.replaceChildren();
draw();
if (code) await redeem(code);
void new LiveConnection().run();
