/** Finds what only shows over several minutes, such as a steady share of errors. */
import {
  COUNTER_SAMPLE_MS,
  COUNTER_SAMPLES,
  STALE_SAMPLES_MS,
  WEB_ERROR_SAMPLES,
} from "./limits.ts";
import { keepsRestarting } from "./member_rules.ts";
import type { Trends } from "./memory.ts";
import { closedPrograms, erringPrograms } from "./program_rules.ts";
import { type MemberReport, samplesOf, type Snapshot } from "./snapshot.ts";

/** The cumulative metrics that are sampled, to see how much they grow. */
const COUNTERS = ["muster_http_requests_total", "muster_http_proxy_restarts_total"];

/** Samples the members' counters once a minute, and finds the trends in them. */
export class CounterSamples {
  #samples: (readonly MemberReport[])[] = [];
  /** For each recent sample, the programs that were stopped or in maintenance: 503 is no error. */
  #closed: ReadonlySet<string>[] = [];
  #sampledAt = -Infinity;
  #erring: string[] = [];

  /** Takes the current metrics. `now` is monotonic. */
  trendsAt(now: number, { members, apps }: Snapshot): Trends {
    if (now - this.#sampledAt > STALE_SAMPLES_MS) this.#samples = [];
    const [oldest = []] = this.#samples;
    this.#erring = erringPrograms([...this.#samples, members], this.#erring)
      .filter((program) => !this.#closed.some((closed) => closed.has(program)));
    const restarting = members
      .filter((member) => keepsRestarting(member, oldest.find(({ id }) => id === member.id)))
      .map(({ id }) => id);
    const isComplete = this.#samples.length === COUNTER_SAMPLES;
    if (now - this.#sampledAt >= COUNTER_SAMPLE_MS) {
      this.#samples = [...this.#samples, members.map(countersOf)].slice(-COUNTER_SAMPLES);
      this.#closed = [...this.#closed, closedPrograms(apps)].slice(-WEB_ERROR_SAMPLES);
      this.#sampledAt = now;
    }
    return { erring: this.#erring, restarting, isComplete };
  }
}

function countersOf(member: MemberReport): MemberReport {
  return { ...member, samples: new Map(COUNTERS.map((name) => [name, samplesOf(member, name)])) };
}
