// Where an application's programs run, and what a member's failure would interrupt.
import { url } from "../api.js";
import { badge, box, card, link, memberLink, table } from "../components.js";
import { cli } from "../format.js";
import { h } from "../libraries.js";
import { members } from "../store.js";

/** @import { AppView, PlacementView } from "../../../hosting/apps/protocol/mod.ts" */

/**
 * @param {string} app
 * @param {PlacementView} placement
 */
export function placementCard(app, { program, summary, missing, on, members = [] }) {
  const tags = Object.entries(on).map(([key, value]) => `${key}=${value}`).join(", ");
  return card(
    program,
    cli("why", `${app}/${program}`),
    box(`item dot ${missing > 0 ? "doubtful" : "good"}`, summary + (tags && `; "on" is ${tags}`)),
    table(members, [
      ["Member", memberLink],
      ["State", ({ state }) => state && badge(state)],
      ["Why", ({ text }) => text, "fill"],
    ], "No member accepts deploys"),
  );
}

/** @param {readonly AppView[]} apps With one member, everything depends on it: there is no card. */
export function risksCard(apps) {
  const rows = apps.flatMap(({ name, risks }) => risks.map((risk) => ({ name, ...risk })))
    .sort((a, b) => b.effect.localeCompare(a.effect) || a.member.name.localeCompare(b.member.name));
  return rows.length > 0 && members().length > 1 && card(
    "If a member fails",
    cli("status"),
    table(rows, [
      ["Member", ({ member }) => memberLink(member)],
      ["Application", ({ name }) => link(url`apps/${name}/placement`, name), "wide"],
      ["Effect", ({ effect }) => badge(effect)],
      ["Details", ({ text }) => text, "fill"],
    ], ""),
  );
}

/** @param {AppView} app */
export function privatePortsCard({ name, privatePorts }) {
  const rows = privatePorts.map((each) => ({ ...each, owner: each.program.split("/")[0] ?? "" }));
  return rows.length > 0 && card(
    "Private ports",
    null,
    table(rows, [
      ["Program", ({ program, owner }) => link(url`apps/${owner}/placement`, program)],
      ["Address", ({ port }) => h("code", null, `$MUSTER_TCP_HOST:${port}`), "fill"],
      ["Field", ({ owner }) => owner === name ? "tcp" : "uses", "wide"],
      ["From your machine", ({ program }) => h("code", null, cli("tunnel", program)), "wide"],
    ], ""),
  );
}
