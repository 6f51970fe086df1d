import { url, useQuery } from "../api.js";
import { badge, captioned, card, hint, link, loaded, table, view, when } from "../components.js";
import { cli, number } from "../format.js";
import { h } from "../libraries.js";
import { stateBadge, useProblems } from "../problems.js";
import { errorCount, trafficOf } from "./web_traffic.js";

/** @import { Query } from "../api.js" */
/** @import { Health } from "../../../monitoring/health/mod.ts" */
/** @import { AppView, Author, RolloutView } from "../../../hosting/apps/protocol/mod.ts" */

/** @param {Author} author The name is self-declared, so the verified token goes with it. */
export function authorOf({ user, principal }) {
  const token = principal?.replace(/^client:/, "token ");
  return user && token ? captioned(user, token) : user ?? token;
}

/** @param {RolloutView} rollout */
export function rolloutBadge({ step, endedAt }) {
  return badge(step === "revert" ? "reverting" : endedAt === null ? "in progress" : step);
}

/** @param {RolloutView} rollout */
export function rolloutTitle({ kind, to }) {
  return {
    deploy: `Deploy of release ${to}`,
    rollback: `Rollback to release ${to}`,
    secrets: `New secrets for release ${to}`,
    undeploy: "Undeploy",
  }[kind];
}

/** All deployed applications. */
export function Applications() {
  /** @type {Query<{ apps: AppView[] }>} */
  const list = useQuery("apps");
  const { data: health } = useProblems();
  return view(
    { title: "Applications" },
    loaded(list, ({ apps }) => appCards("All applications", apps, health)),
  );
}

/**
 * A card for each project, and one for the other applications.
 *
 * @param {string} title That of the only card, if there are no projects.
 * @param {readonly AppView[]} apps
 * @param {Health | undefined} health
 */
export function appCards(title, apps, health) {
  const projects = [...new Set(apps.flatMap(({ project }) => project ?? []))].sort();
  if (projects.length === 0) return card(title, cli("releases"), appsTable(apps, health));
  const others = apps.filter(({ project }) => project === undefined);
  return [
    projects.map((project) => {
      const own = apps.filter((app) => app.project === project);
      return card(`Project ${project}`, cli("releases", { project }), appsTable(own, health));
    }),
    others.length > 0 && card("Other applications", cli("releases"), appsTable(others, health)),
  ];
}

/**
 * @param {readonly AppView[]} apps
 * @param {Health | undefined} health
 */
function appsTable(apps, health) {
  const rows = apps.map((app) => ({
    ...app,
    release: app.releases.find(({ state }) => state === "live"),
    running: health?.apps.find(({ name }) => name === app.name)?.running,
    traffic: trafficOf(app.name),
  }));
  return table(
    rows,
    [
      ["Name", nameCell],
      ["State", ({ name }) => stateBadge(name, health)],
      ["Release", ({ release }) => release?.number, "number wide"],
      ["Deployed", ({ release }) => release && when(release.deployedAt), "wide"],
      [
        "Message",
        ({ release }) => release?.message ? h("div", { class: "preview" }, release.message) : null,
        "fill wide",
      ],
      ["Running", ({ running }) => running, "wide"],
      ["Requests/s", ({ traffic }) => number(traffic?.requests), "number"],
      ["5xx/s", ({ traffic }) => errorCount(traffic?.errors), "number wide"],
    ],
    hint("No applications yet", "muster deploy ./shop"),
    ({ name }) => name,
  );
}

/** @param {AppView} app */
function nameCell({ name, environment }) {
  const page = link(url`apps/${name}`, name);
  return environment ? captioned(page, `${environment.name} of ${environment.of}`) : page;
}
