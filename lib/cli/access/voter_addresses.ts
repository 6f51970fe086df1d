import { type Millis, parseTypedAddress } from "../../base/core/mod.ts";
import { Client } from "../../messaging/client/mod.ts";
import type { MembersView } from "../../base/wire/mod.ts";
import type { CommandContext } from "../context.ts";
import { type SavedCluster, updateLogin } from "./contexts.ts";
import { VOTERS_KNOWN, VOTERS_LOOK_MS, VOTERS_WAIT_MS } from "../limits.ts";
import { readMembersView } from "../output/members_table.ts";

/**
 * The addresses to save for a login. Voters are preferred: only they may see an admin token, and
 * they tend to outlive other members.
 *
 * @param named members that answered. The voters among them come first, the others last.
 */
export function voterAddresses({ members }: MembersView, named: readonly string[]): string[] {
  const voters = members.filter(({ role, state }) =>
    state === "alive" && (role === "master" || role === "voter")
  ).map(({ address }) => address);
  return [...new Set([...named.filter((each) => voters.includes(each)), ...voters, ...named])];
}

/**
 * Occasionally refreshes a login's voter addresses, since the saved members may be gone by the next
 * command. Failures are ignored. `context` must carry the login's token.
 */
export async function lookUpVoters(
  name: string,
  saved: SavedCluster,
  context: CommandContext,
): Promise<void> {
  const ports = context.ports();
  const now: Millis = ports.clock.wallTime();
  const { addresses, seenAt = 0 } = saved;
  if (addresses.length >= VOTERS_KNOWN && now - seenAt < VOTERS_LOOK_MS) return;
  try {
    const named = addresses.map((text) => parseTypedAddress(text));
    const withinMs = VOTERS_WAIT_MS;
    await using client = await Client.connect(ports, named, withinMs, { withinMs });
    const view = readMembersView(await client.request({ type: "members" }, withinMs));
    const found = voterAddresses(view, [client.node.address]);
    const isNews = found.length > 0 && `${found}` !== `${addresses}`;
    if (!isNews && addresses.length < VOTERS_KNOWN) return;
    await updateLogin(context, name, { addresses: isNews ? found : addresses, seenAt: now });
  } catch {
    // The command itself has finished, and the next one retries.
  }
}
