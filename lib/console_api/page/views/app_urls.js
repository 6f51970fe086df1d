// Where an application's web programs are served.
import { url } from "../api.js";
import { box, card, link, table } from "../components.js";
import { h } from "../libraries.js";
import { members } from "../store.js";

/** @import { AppView, SiteView } from "../../../hosting/apps/protocol/mod.ts" */
/** @import { MemberProgram } from "../../../messaging/client/surveys/mod.ts" */

/**
 * @param {AppView} app Without a web program, there is no card.
 * @param {readonly MemberProgram[]} programs
 */
export function urlsCard({ name, sites }, programs) {
  const rows = sites.flatMap((site) => {
    const program = `${name}/${site.program}`;
    const local = programs.filter((each) => each.program === program && each.http);
    // With port 0, only the members that run it tell their ports.
    const forwarders = (local.length > 0 && site.port !== 0 ? site.forwarders ?? [] : [])
      .filter(({ id }) => !local.some(({ member }) => member.id === id))
      .map((member) => ({ member }));
    const open = [...local, ...forwarders].sort((a, b) =>
      a.member.name.localeCompare(b.member.name)
    );
    const urls = Map.groupBy(open.flatMap((each) => originsOf(site, each)), ({ origin }) => origin);
    const closed = site.hosts.map((host) => originOf(site, host, site.port));
    return [...open.length > 0 ? urls.keys() : closed.length > 0 ? closed : [""]].map((origin) => ({
      origin,
      path: site.path,
      program,
      servers: urls.get(origin)?.map(({ member }) => member).join(", "),
    }));
  });
  return rows.length > 0 && card(
    "URLs",
    null,
    table(rows, [
      ["URL", ({ origin, path }) => origin ? siteLink(origin, path) : null, "fill"],
      ["Program", ({ program }) => link(url`services/${program}`, program), "wide"],
      ["Served by", ({ servers }) => servers ?? box("badge doubtful", "no member"), "members"],
    ], ""),
  );
}

/**
 * A program with host names answers only to those. Any other answers at each member's address.
 *
 * @param {SiteView} site
 * @param {{ member: { id: string, name: string }, http?: MemberProgram["http"] }} instance
 */
function originsOf(site, { member, http }) {
  const { host = site.bind ?? "::", port = site.port } = http ?? {};
  const address = members().find(({ id }) => id === member.id)?.address ?? "";
  const own = host === "0.0.0.0" || host === "::" ? address.replace(/:\d+$/, "") : host;
  return (site.hosts.length > 0 ? site.hosts : [own])
    .map((name) => ({ origin: originOf(site, name, port), member: member.name }));
}

/**
 * @param {SiteView} site
 * @param {string} host
 * @param {number} port
 */
export function originOf({ isTls }, host, port) {
  const name = /^[\da-f.]*:[\da-f:.]+$/i.test(host) ? `[${host}]` : host;
  const isDefault = port === 0 || port === (isTls ? 443 : 80);
  return `${isTls ? "https" : "http"}://${name}${isDefault ? "" : `:${port}`}`;
}

/** @param {string} origin A wildcard, or whatever else a member calls its host, stays text. */
export function siteLink(origin, path = "") {
  return /^https?:\/\/([\w.-]+|\[[\da-f:.]+\])(:\d+)?$/i.test(origin)
    ? h(
      "a",
      { href: `${origin}/${path.slice(1)}`, target: "_blank", rel: "noopener noreferrer" },
      origin + path,
    )
    : origin + path;
}
