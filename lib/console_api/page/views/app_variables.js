// An application's environment variables, and the names of its secrets.
import { url, useQuery } from "../api.js";
import { badge, box, captioned, card, hint, loaded, table, when } from "../components.js";
import { cli, plainText } from "../format.js";
import { h } from "../libraries.js";
import { isSecured, may } from "../store.js";

/** @import { Query } from "../api.js" */
/** @import { VariablesView } from "../../../hosting/apps/protocol/mod.ts" */
/** @import { SecretView } from "../../../hosting/secrets/mod.ts" */

/** @param {{ app: string }} props */
export function Variables({ app }) {
  const isAllowed = may("deploy", app);
  /** @type {Query<VariablesView>} */
  const variables = useQuery(isAllowed && url`apps/${app}/variables`);
  const path = isAllowed && isSecured() && "call/muster.secrets";
  /** @type {Query<{ secrets: SecretView[] }>} */
  const stored = useQuery(path, { op: "list", app });
  if (!isAllowed) return box("card empty", `Variables and secrets need the right deploy:${app}`);
  return [
    card("Variables", null, loaded(variables, variableList)),
    card(
      "Secrets",
      cli("secret", "list", app),
      !isSecured()
        ? box("empty", "Secrets need a secured cluster")
        : loaded(stored, ({ secrets }) => secretTable(app, secrets, variables.data?.programs)),
    ),
  ];
}

/** @param {VariablesView} variables */
function variableList({ release, env, programs }) {
  if (release === null) return box("empty", "No release is live");
  const rows = [{ program: "", env }, ...programs]
    .flatMap(({ program, env }) =>
      Object.entries(env).map(([name, value]) => ({ name, value, program }))
    )
    .sort((a, b) => a.name.localeCompare(b.name));
  return [
    table(rows, [
      ["Name", ({ name, program }) => captioned(h("b", null, name), program && `in ${program}`)],
      ["Value", ({ value }) => h("pre", null, plainText(String(value))), "fill"],
    ], `Release ${release} sets no variables`),
    programs.map(({ program, envFile }) =>
      envFile && box("pager", `${program} also reads the file ${envFile}`)
    ),
    box("pager", 'To change them, edit "env" in services.json and deploy'),
  ];
}

/**
 * @param {string} app
 * @param {SecretView[]} secrets
 * @param {VariablesView["programs"]} programs After a restore, they may name secrets that are lost.
 */
function secretTable(app, secrets, programs = []) {
  const stored = new Map(secrets.map((secret) => [secret.name, secret]));
  const names = new Set([...stored.keys(), ...programs.flatMap((each) => each.secrets)]);
  const rows = [...names].sort().map((name) => ({
    name,
    secret: stored.get(name),
    users: programs.filter((each) => each.secrets.includes(name)).map(({ program }) => program),
  }));
  return table(rows, [
    ["Name", ({ name }) => h("b", null, name)],
    ["State", ({ secret }) => statesOf(secret).map((state) => box("", badge(state)))],
    ["Version", ({ secret }) => secret?.version, "number wide"],
    ["Set", ({ secret }) => secret && when(secret.setAt), "wide"],
    ["Programs", ({ users }) => users.join(", ") || null, "fill wide"],
  ], hint("It has no secrets.", cli("secret", "set", app, "NAME")));
}

/** @param {SecretView | undefined} secret */
function statesOf(secret) {
  if (secret === undefined) return ["missing"];
  const { isDeleted, isEmpty, isExposed } = secret;
  const flags = [isDeleted && "deleted", isEmpty && "empty", isExposed && "exposed"];
  return [rolloutState(secret), ...flags.flatMap((flag) => flag || [])];
}

/** @param {SecretView} secret */
function rolloutState({ version, liveVersion, isRolling, isWanted }) {
  if (isRolling) return "rolling out";
  if (liveVersion === version) return "live";
  return liveVersion === null && !isWanted ? "unused" : "not rolled out";
}
