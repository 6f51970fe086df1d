import { url, useQuery } from "../api.js";
import { badge, captioned, card, hint, link, loaded, table, view, when } from "../components.js";
import { cli } from "../format.js";
import { h } from "../libraries.js";

/** @import { Query } from "../api.js" */
/** @import { AppView, Author, RolloutView } from "../../../apps/protocol/mod.ts" */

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
  return view(
    { title: "Applications" },
    card(
      "All applications",
      cli("releases"),
      loaded(list, ({ apps }) =>
        table(
          apps.map((app) => ({ ...app, live: app.releases.find(({ state }) => state === "live") })),
          [
            ["Name", ({ name }) => link(url`apps/${name}`, name)],
            ["Release", ({ live }) => live?.number],
            ["Message", ({ live }) => live?.message || null, "fill wide"],
            ["Deployed by", ({ live }) => live && authorOf(live.by), "wide"],
            ["Deployed", ({ live }) => live && when(live.deployedAt), "wide"],
            ["Members", ({ members }) => currentMembers(members), "wide"],
            [
              "Latest rollout",
              ({ rollout }) => rollout && captioned(rolloutBadge(rollout), rolloutTitle(rollout)),
            ],
          ],
          hint("No applications yet", "muster deploy ./shop"),
          ({ name }) => name,
        )),
    ),
  );
}

/** @param {AppView["members"]} members */
function currentMembers(members) {
  const admitted = members.filter(({ state }) => state !== "unapproved");
  const current = admitted.filter(({ state }) => state === "current").length;
  const tone = current === admitted.length ? "neutral" : "doubtful";
  return h("span", { class: `badge ${tone}` }, `${current} of ${admitted.length} current`);
}
