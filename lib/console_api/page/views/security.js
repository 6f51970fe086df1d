import { useQuery } from "../api.js";
import { box, card, facts, hint, loaded, table, view, when } from "../components.js";
import { cli } from "../format.js";
import { h } from "../libraries.js";
import { may, store } from "../store.js";

/** @import { Query } from "../api.js" */

/**
 * @typedef {object} Token
 * @property {string} id
 * @property {string} kind
 * @property {string[]} [roles]
 * @property {number | null} expiresAt
 * @property {string} [note]
 */

/** The viewer's rights and, for an admin, the tokens and certificate authorities. */
export function Security() {
  const { principal, rules = [] } = store.session ?? {};
  const open = hint(
    "This cluster is open to anyone who can reach its ports. To create a secured one:",
    "muster --makeMasterOnError --secure --data DIR",
  );
  return view(
    { title: "Security" },
    card(
      "Your access",
      null,
      principal ? facts({ Principal: principal, Rights: rules.join(", ") }) : box("empty", open),
    ),
    principal &&
      (may("admin")
        ? h(Credentials, null)
        : box("card empty", "Tokens and certificate authorities need the admin right")),
  );
}

function Credentials() {
  /** @type {Query<{ tokens: Token[] }>} */
  const issued = useQuery("call/muster.security", { op: "token-list" }, "tokens");
  /** @type {Query<{ authorities: { pin: string, signs: boolean }[] }>} */
  const trusted = useQuery("call/muster.security", { op: "ca-status" });
  return [
    card(
      "Tokens",
      cli("token", "list"),
      loaded(issued, ({ tokens }) =>
        table(tokens, [
          ["ID", ({ id }) => h("code", null, id)],
          ["Role", ({ kind, roles }) => roles?.join(", ") || kind],
          ["Expires", ({ expiresAt }) => expiresAt ? when(expiresAt) : "never"],
          ["Note", ({ note }) => note || null, "fill wide"],
        ], "No tokens")),
    ),
    card(
      "Certificate authorities",
      cli("ca"),
      loaded(trusted, ({ authorities }) =>
        table(authorities, [
          ["Fingerprint", ({ pin }) => h("code", null, pin.slice(0, 12))],
          ["Signs certificates", ({ signs }) => signs ? "yes" : "no", "fill"],
        ], "No certificate authority")),
    ),
  ];
}
