// An application's releases, its latest rollout, and what each member runs.
import { actionButton } from "../actions.js";
import { post, url } from "../api.js";
import { badge, box, card, facts, memberLink, table, when } from "../components.js";
import { bytes, cli, duration, plainText, plural } from "../format.js";
import { h } from "../libraries.js";
import { lacking, may } from "../store.js";
import { authorOf, rolloutBadge, rolloutTitle } from "./applications.js";

/** @import { AppView, Failure } from "../../../hosting/apps/protocol/mod.ts" */
/** @import { ReleaseView, RolloutView } from "../../../hosting/apps/protocol/mod.ts" */

/** @param {AppView} app */
export function releaseCards(app) {
  const { name } = app;
  return [
    app.rollout && rolloutCard(app.rollout),
    card(
      "Releases",
      cli("releases", name),
      table(
        app.releases,
        [
          ["Release", ({ number }) => number],
          ["State", stateBadge],
          ["Message", ({ message }) => message || null, "fill wide"],
          ["Deployed by", ({ by }) => authorOf(by), "wide"],
          ["Deployed", ({ deployedAt }) => when(deployedAt), "wide"],
          [
            "Size",
            ({ files }) => `${plural(files.count, "file")}, ${bytes(files.bytes)}`,
            "wide",
          ],
          ["", (release) => box("actions", rollbackButton(app, release))],
        ],
        "No release is kept",
        ({ number }) => `${number}`,
      ),
    ),
    card(
      "Members",
      null,
      table(app.members, [
        ["Member", memberLink],
        ["State", stateBadge],
        ["Release", ({ release }) => release],
        [
          "Isolates",
          ({ isolates }) => isolates === undefined ? null : isolates ? "yes" : "no",
          "wide",
        ],
        ["Programs", ({ programs }) => programs.join(", ") || null, "fill wide"],
        ["Problem", ({ problem }) => problem, "fill"],
      ], "No member accepts deploys"),
    ),
  ];
}

/** @param {{ state: string }} subject */
function stateBadge({ state }) {
  return badge(state);
}

/** @param {RolloutView} rollout */
function rolloutCard(rollout) {
  const { step, by, startedAt, endedAt, members, failure, hooks = [] } = rollout;
  const printed = hooks.flatMap(({ member, lines }) => lines.map((line) => `${member} ${line}`));
  return card(
    "Latest rollout",
    rolloutBadge(rollout),
    facts({
      "Change": rolloutTitle(rollout),
      "Started by": authorOf(by),
      "Started": when(startedAt),
      ...endedAt === null ? { "Step": step } : { "Duration": duration(endedAt - startedAt) },
    }),
    printed.length > 0 && h("pre", { tabIndex: 0 }, plainText(printed.join("\n"))),
    failure && [box("notice bad", failure.message), outputOf(failure)],
    table(members, [
      ["Member", memberLink],
      ["Progress", stateBadge],
      ["Problem", ({ problem }) => problem, "fill"],
    ], "No member takes part"),
  );
}

/** @param {Failure} failure */
function outputOf({ output }) {
  if (output.length > 0) return h("pre", { tabIndex: 0 }, plainText(output.join("\n")));
  return !may("operate") && box("empty", "Reading the output needs the operate right");
}

/**
 * @param {AppView} app
 * @param {ReleaseView} release
 */
export function rollbackButton({ name, rollout }, { number, state }) {
  return state === "previous" && rollout?.endedAt !== null && actionButton({
    label: "Roll back",
    lacks: lacking(["deploy"], name),
    isDestructive: true,
    confirm: `Switches ${name} to release ${number}, one member at a time. ` +
      "Migrations are not undone.",
    command: () => cli("rollback", name, `${number}`),
    async run() {
      await post(url`apps/${name}/rollback`, { release: number, user: "console" });
      return `Started the rollback of ${name} to release ${number}`;
    },
  });
}
