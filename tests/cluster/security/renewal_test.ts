import { assert, assertEquals } from "@std/assert";
import {
  ClusterError,
  type ErrorCode,
  type Millis,
  SeededRandom,
} from "../../../lib/base/core/mod.ts";
import type { AdmissionCalls } from "../../../lib/cluster/security/admission_calls.ts";
import type { MemberCertificate, SecuredIdentity } from "../../../lib/cluster/security/mod.ts";
import { Renewal } from "../../../lib/cluster/security/renewal.ts";
import {
  CERTIFICATE_LIFE_MS,
  CLOCK_LEEWAY_MS,
  RENEW_RETRY_MS,
  RENEWAL_LOOK_MS,
} from "../../../lib/cluster/security/rules/mod.ts";
import { PaperCertificates } from "../../sim/paper_certificates.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** A member with a fresh certificate, which asks a master that may refuse. */
class Renewing {
  readonly clock = new ManualClock();
  readonly renewal: Renewal;
  readonly askedAt: Millis[] = [];
  readonly warnedAt: Millis[] = [];
  /** What it has shown since, and how often others were told of it. */
  readonly shown: MemberCertificate[] = [];
  renewals = 0;
  /** Something that happens while the master is asked. */
  meanwhile = () => {};
  /** With what the master refuses; `undefined`: it signs. */
  refusal: string | undefined;
  readonly #over = new AbortController();

  constructor(certificate: string, seed: number) {
    const random = new SeededRandom(seed);
    const cryptography = new PaperCertificates(random);
    const current = { id: "n1", chain: [certificate], privateKey: "private 1" };
    const keyPairToCome = () => cryptography.newKeyPair();
    const replace = (certificate: MemberCertificate) => void this.shown.push(certificate);
    const said = { cryptography, current, replace, keyPairToCome };
    const identity = said as unknown as SecuredIdentity;
    const leader = () => {
      this.askedAt.push(this.clock.time);
      this.meanwhile();
      if (this.refusal !== undefined) {
        return Promise.reject(new ClusterError(this.refusal as ErrorCode, "no"));
      }
      const cluster = "0193f3a0-0000-7000-8000-000000000000";
      return Promise.resolve({ cluster, kind: "node", chain: ["c"], trust: ["t"], removed: [] });
    };
    const calls = { leader } as unknown as AdmissionCalls;
    const warn = () => this.warnedAt.push(this.clock.time);
    this.renewal = new Renewal({ clock: this.clock, random }, identity, calls, warn);
    this.renewal.onRenewed.subscribe(() => this.renewals++);
    void this.renewal.run(this.#over.signal);
  }

  static async started(seed = 1): Promise<Renewing> {
    const certificates = new PaperCertificates(new SeededRandom(2));
    const times = { notBefore: 0, notAfter: CERTIFICATE_LIFE_MS };
    const { certificate } = await certificates.newAuthority("", times);
    return new Renewing(certificate, seed);
  }

  /** Lets a while pass, a step at a time. */
  async pass(ms: Millis, stepMs: Millis, each: () => void = () => {}): Promise<void> {
    const end = this.clock.time + ms;
    while (this.clock.time < end) {
      each();
      this.clock.advance(this.clock.time + stepMs);
      for (let turn = 0; turn < 40; turn++) await Promise.resolve();
    }
  }

  stop(): void {
    this.#over.abort();
  }
}

Deno.test("repeated notices of a new CA do not postpone the renewal", async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const member = await Renewing.started(seed);
    const hear = () => member.renewal.renewWithin("b", 60_000, member.clock.time);
    await member.pass(60_000, 1_000, hear);
    assertEquals(member.askedAt.length, 1, `seed ${seed}`);
    member.stop();
  }
});

Deno.test("a renewal that is refused for overload is retried soon", async () => {
  const member = await Renewing.started();
  member.refusal = "OVERLOADED";
  member.renewal.renewWithin("b", 0, member.clock.time);
  await member.pass(4 * RENEW_RETRY_MS, 100);
  const before = member.askedAt.length;
  assertEquals(before >= 4, true, `${before} times`);
  member.refusal = undefined;
  await member.pass(4 * RENEW_RETRY_MS, 100);
  assertEquals(member.askedAt.length, before + 1);
  member.stop();
});

Deno.test("a clock that leaps has a certificate renewed once, and not again and again", async () => {
  const member = await Renewing.started();
  const { clock } = member;
  const { wallTime } = clock;
  const leap = (ms: Millis) => clock.wallTime = () => wallTime.call(clock) + ms;
  await member.pass(RENEWAL_LOOK_MS, RENEWAL_LOOK_MS);
  assertEquals(member.askedAt.length, 0);
  for (let day = 0; day < 4; day++) {
    // The machine takes the time from somewhere that has a year too much, now and then.
    leap(day % 2 === 0 ? CERTIFICATE_LIFE_MS : 0);
    await member.pass(24 * RENEWAL_LOOK_MS, RENEWAL_LOOK_MS);
  }
  assertEquals(member.askedAt.length, 1);
  member.stop();
});

/** What a certificate of these members lasts, without the hour by which it begins too early. */
const LIFE_MS = CERTIFICATE_LIFE_MS - CLOCK_LEEWAY_MS;

Deno.test("a certificate is renewed when two thirds of its life are over, each at a moment of its own", async () => {
  const moments = new Set<Millis>();
  for (let seed = 1; seed <= 10; seed++) {
    const member = await Renewing.started(seed);
    await member.pass(CERTIFICATE_LIFE_MS, RENEWAL_LOOK_MS);
    const [first = NaN, second = NaN] = member.askedAt;
    const leftMs = CERTIFICATE_LIFE_MS - first;
    assert(leftMs <= 1.1 * LIFE_MS / 3 && leftMs >= 0.9 * LIFE_MS / 3 - RENEWAL_LOOK_MS);
    // What it was given is as old as the one before: it does not ask again and again.
    assertEquals(Math.floor((second - first) / (LIFE_MS / 6)), 1);
    assertEquals(member.warnedAt, []);
    moments.add(first);
    member.stop();
  }
  assert(moments.size > 5, `${moments.size} moments`);
});

Deno.test("a member that gets no certificate asks on, and warns when the last tenth begins", async () => {
  for (const refusal of ["NO_QUORUM", "IDENTITY_TAKEN"]) {
    const member = await Renewing.started();
    member.refusal = refusal;
    await member.pass(CERTIFICATE_LIFE_MS, RENEWAL_LOOK_MS);
    const { askedAt, warnedAt } = member;
    const pauses = askedAt.slice(1).map((at, index) => at - (askedAt[index] as number));
    assertEquals(new Set(pauses), new Set([6 * RENEWAL_LOOK_MS]));
    const isLate = (at: Millis) => CERTIFICATE_LIFE_MS - at < LIFE_MS / 10;
    // Another node with the same certificate is there to stay.
    assertEquals(warnedAt, refusal === "IDENTITY_TAKEN" ? askedAt : askedAt.filter(isLate));
    assert(warnedAt.length > 0);
    member.stop();
  }
});

Deno.test("a renewed certificate is shown with its own key, and others hear of it", async () => {
  const member = await Renewing.started();
  await member.renewal.renew();
  const [{ id, kind, chain, trust, privateKey }] = member.shown as [MemberCertificate];
  assertEquals([id, kind, chain, trust], ["n1", "node", ["c"], ["t"]]);
  assertEquals([privateKey.startsWith("private "), privateKey === "private 1"], [true, false]);
  assertEquals([member.shown.length, member.renewals], [1, 1]);
  member.stop();
});

Deno.test("a new CA ends a long pause, and the early renewal happens once", async () => {
  const member = await Renewing.started();
  member.refusal = "NO_QUORUM";
  const { clock } = member;
  // Two thirds are over: the next try would come after hours.
  await member.pass(0.8 * CERTIFICATE_LIFE_MS, RENEWAL_LOOK_MS);
  const before = member.askedAt.length;
  assert(before > 0);
  member.refusal = undefined;
  member.renewal.renewWithin("b", 60_000, clock.time);
  const heardAt = clock.time;
  await member.pass(60_000, 1_000);
  const askedAt = member.askedAt.at(-1) ?? 0;
  assert(askedAt > heardAt && askedAt <= heardAt + 60_000, `${askedAt - heardAt} ms`);
  await member.pass(LIFE_MS / 6 - 2 * RENEWAL_LOOK_MS, RENEWAL_LOOK_MS / 4);
  assertEquals(member.askedAt.length, before + 1);
  // Of the same authority there is no more news.
  member.renewal.renewWithin("b", 0, clock.time);
  await member.pass(10_000, 1_000);
  assertEquals(member.askedAt.length, before + 1);
  member.stop();
});

Deno.test("a failed renewal for a new CA is retried soon, whatever the error", async () => {
  const member = await Renewing.started();
  member.refusal = "NO_QUORUM";
  member.renewal.renewWithin("b", 0, member.clock.time);
  await member.pass(4 * RENEW_RETRY_MS, 100);
  assert(member.askedAt.length >= 4, `${member.askedAt.length} times`);
  member.stop();
});

Deno.test("a new CA announced during a renewal causes another renewal", async () => {
  const member = await Renewing.started();
  member.meanwhile = () => member.renewal.renewWithin("b", 60_000, member.clock.time);
  // The usual time comes when two thirds are over.
  while (member.askedAt.length === 0) await member.pass(RENEWAL_LOOK_MS, RENEWAL_LOOK_MS);
  await member.pass(60_000, 1_000);
  assertEquals(member.askedAt.length, 2);
  await member.pass(60_000, 1_000);
  assertEquals(member.askedAt.length, 2);
  member.stop();
});
