import { assertEquals } from "@std/assert";
import {
  Membership,
  type MembershipEffect,
  type MembershipInput,
} from "../../../lib/cluster/membership/swim/mod.ts";
import { Rehearsal } from "../../../lib/cluster/rehearsal/mod.ts";

/** A machine that says something more once, and keeps what it hears of addresses. */
class Speaking extends Membership {
  readonly heard: string[] = [];
  more: MembershipEffect[] = [];

  override handle(now: number, input: MembershipInput): MembershipEffect[] {
    if (input.type === "unreachable") this.heard.push(`${input.node} ${input.kind}`);
    return [...super.handle(now, input), ...this.more.splice(0)];
  }
}

/** What a member hears of a message to one that is killed while it is on its way. */
function heardOf(then: (rehearsal: Rehearsal) => void): string[] {
  const rehearsal = new Rehearsal({
    nodes: 3,
    seed: 4,
    conditions: { latencyMs: 20 },
    create: (options) => new Speaking(options),
  });
  const [speaker, killed] = [rehearsal.process(1), rehearsal.process(3)];
  const machine = speaker.machine as Speaking;
  const message = { type: "probe", number: 1, gossip: [] } as unknown;
  machine.more = [{ type: "send", to: killed.id, message } as MembershipEffect];
  rehearsal.input(speaker, { type: "tick" });
  rehearsal.kill(3);
  then(rehearsal);
  rehearsal.run(200);
  return [...new Set(machine.heard)].map((text) => text.replace(killed.id, "it"));
}

Deno.test("a message to a killed member is refused, or answered by its later life if that can answer", () => {
  assertEquals(heardOf(() => {}), ["it refused"]);
  assertEquals(heardOf((rehearsal) => rehearsal.join(3, 2)), ["it other-node"]);
  const stopped = ["pause", "silence"] as const;
  for (const how of stopped) {
    const heard = heardOf((rehearsal) => {
      rehearsal.join(3, 2);
      rehearsal[how](3);
    });
    assertEquals(heard, [], `${how} after a new start`);
  }
});
