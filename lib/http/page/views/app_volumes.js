// An application's volumes, and the members that hold them.
import { badge, box, card, facts, memberLink, table } from "../components.js";
import { bytes, cli } from "../format.js";
import { h } from "../libraries.js";

/** @import { VolumeView } from "../../../apps/protocol/mod.ts" */

const KINDS = {
  single: "On one member",
  perMember: "One per member",
  source: "A mounted directory",
};

/** @param {VolumeView} volume */
export function volumeCard({ app, name, kind, path, copies, ...volume }) {
  const { problem, movingTo, moveFailure } = volume;
  return card(
    name,
    cli("volume", "list", app),
    problem && box("notice bad", problem),
    movingTo && box("notice accent", `It is being moved to ${movingTo}`),
    moveFailure && box("notice doubtful", `The last move failed: ${moveFailure}`),
    facts({
      "Path": path === null ? "Not in the live release" : h("code", null, path),
      "Kept": KINDS[kind],
    }),
    table(copies, [
      ["Member", ({ member }) => memberLink(member)],
      ["State", ({ state }) => badge(state)],
      ["Size", (copy) => bytes(copy.bytes), "number"],
      ["Directory", ({ directory }) => directory && h("code", null, directory), "fill wide"],
    ], "No member holds it yet"),
  );
}
