import { assertEquals } from "@std/assert";
import { WRONG_TOKEN_HOSTS, WRONG_TOKENS_MS } from "../../../lib/cluster/security/rules/mod.ts";
import { WrongTokens } from "../../../lib/cluster/security/wrong_tokens.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const GUESSER = "10.0.0.9";
const OTHER = "10.0.0.8";

Deno.test("the first invalid token is reported at once, and later ones once a minute", () => {
  const clock = new ManualClock();
  const told: string[] = [];
  const tokens = new WrongTokens(clock, (message) => told.push(message.split(":")[0] as string));
  tokens.note(GUESSER);
  for (const from of [GUESSER, OTHER]) tokens.note(from);
  assertEquals(told, ["A wrong token was presented from 10.0.0.9"]);
  clock.advance(WRONG_TOKENS_MS);
  assertEquals(told.slice(1), ["2 wrong tokens were presented, the last from 10.0.0.8"]);
  tokens.note(OTHER);
  clock.advance(2 * WRONG_TOKENS_MS);
  assertEquals(told.slice(2), ["A wrong token was presented from 10.0.0.8"]);
  clock.advance(3 * WRONG_TOKENS_MS);
  assertEquals([told.length, clock.due], [3, []], "nothing is left to tell");
  tokens.note(OTHER);
  assertEquals(told.length, 4);
  tokens.stop();
  assertEquals(clock.due, []);
});

Deno.test("wrong tokens count for a minute, and show where most come from", () => {
  const clock = new ManualClock();
  const tokens = new WrongTokens(clock, () => {});
  tokens.note(GUESSER);
  clock.time = 5;
  for (const from of [OTHER, OTHER, GUESSER, OTHER]) tokens.note(from);
  assertEquals(tokens.status(), { wrongTokens: 5, wrongTokensFrom: "10.0.0.8" });
  clock.time = WRONG_TOKENS_MS - 1;
  assertEquals(tokens.status()["wrongTokens"], 5);
  clock.time++;
  assertEquals(tokens.status(), { wrongTokens: 3, wrongTokensFrom: "10.0.0.8" });
  // The minute of a host begins anew with its next one.
  tokens.note(GUESSER);
  clock.time = 2 * WRONG_TOKENS_MS - 1;
  assertEquals(tokens.status(), { wrongTokens: 1, wrongTokensFrom: "10.0.0.9" });
  tokens.stop();
});

Deno.test("past the limit the host that has been quiet for longest is forgotten", () => {
  const tokens = new WrongTokens(new ManualClock(), () => {});
  for (let host = 0; host < WRONG_TOKEN_HOSTS; host++) tokens.note(`h${host}`);
  tokens.note("h0");
  tokens.note("another");
  assertEquals(tokens.status(), { wrongTokens: WRONG_TOKEN_HOSTS + 1, wrongTokensFrom: "h0" });
  tokens.stop();
});
