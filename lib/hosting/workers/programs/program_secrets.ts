import { type Clock, ClusterError, messageOf, retry, sleep } from "../../../base/core/mod.ts";
import { SECRETS_PATIENCE_MS, SECRETS_RETRY_MS } from "../limits.ts";
import type { ProgramPlan, SecretSource } from "../program_options.ts";

type Values = Readonly<Record<string, string>>;

/**
 * A program's secrets, kept once fetched, so that its workers restart without a quorum. The values
 * are private fields, which no comparison or view of a plan includes.
 */
export class HeldSecrets implements SecretSource {
  readonly versions: SecretSource["versions"];
  readonly #source: SecretSource;
  #held: Values | undefined;

  constructor(source: SecretSource) {
    this.versions = Object.fromEntries(Object.entries(source.versions).toSorted());
    this.#source = source;
  }

  /** The values, once they were fetched. */
  get held(): Values | undefined {
    return this.#held;
  }

  async fetch(signal?: AbortSignal): Promise<Values> {
    const values = this.#held ?? await this.#source.fetch(signal);
    this.#held ??= values;
    return values;
  }
}

/** A plan's secrets, if it has passed through `holdingSecrets`. */
export function secretsOf({ secrets }: ProgramPlan): HeldSecrets | undefined {
  return secrets instanceof HeldSecrets ? secrets : undefined;
}

/** Gives a plan a place for its values: that of the `running` plan if the versions are the same. */
export function holdingSecrets(plan: ProgramPlan, running?: ProgramPlan): ProgramPlan {
  if (plan.secrets === undefined) return plan;
  const fresh = new HeldSecrets(plan.secrets);
  const known = running && secretsOf(running);
  const isSame = JSON.stringify(known) === JSON.stringify(fresh);
  return { ...plan, secrets: isSame ? known : fresh };
}

/** Fetches a plan's secrets before a trial, retrying for as long as an election may take. */
export async function fetchSecrets(
  clock: Clock,
  { name, secrets }: Pick<ProgramPlan, "name" | "secrets">,
  ...signals: (AbortSignal | undefined)[]
): Promise<void> {
  if (secrets === undefined) return;
  const signal = AbortSignal.any(signals.filter((each) => each !== undefined));
  await retry(clock, () => secrets.fetch(signal), {
    pauseMs: SECRETS_RETRY_MS,
    giveUpAt: clock.now() + SECRETS_PATIENCE_MS,
    shouldRetry: (error) => ClusterError.from(error).code === "UNAVAILABLE",
    signals: [signal],
  }).catch((cause) => {
    const reason = `"${name}" cannot get its secrets: ${messageOf(cause)}`;
    throw new ClusterError("UNAVAILABLE", reason, { cause });
  });
}

/** Holds back one program's start until its secrets arrive. */
export class SecretsWait {
  /** What the program waits for, while it does. */
  reason: string | undefined;
  readonly #clock: Clock;
  readonly #warn: (reason: string) => void;
  #waiting: AbortController | undefined;

  /** `warn` is told each new reason. */
  constructor(clock: Clock, warn: (reason: string) => void) {
    this.#clock = clock;
    this.#warn = warn;
  }

  /**
   * Calls `start` once the secrets are here, and settles as it does.
   *
   * @throws {ClusterError} `UNAVAILABLE` if they do not come at once, so that other programs can
   * start. It then keeps trying.
   */
  async run(secrets: HeldSecrets, start: () => Promise<void>): Promise<void> {
    this.#waiting?.abort();
    const { signal } = this.#waiting = new AbortController();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const giveUp = () => reject(new ClusterError("UNAVAILABLE", this.reason ?? "It was stopped"));
    const timer = this.#clock.setTimer(SECRETS_RETRY_MS, giveUp);
    this.reason ??= "waiting for its secrets";
    void this.#fetch(secrets, signal).then(() => {
      timer.cancel();
      if (signal.aborted) return giveUp();
      this.reason = undefined;
      start().then(resolve, reject);
    });
    await promise;
  }

  /** Stops waiting. */
  cancel(): void {
    this.#waiting?.abort();
    this.reason = undefined;
  }

  async #fetch(secrets: HeldSecrets, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        return void await secrets.fetch(signal);
      } catch (error) {
        if (signal.aborted) return;
        const reason = `waiting for its secrets: ${messageOf(error)}`;
        if (reason !== this.reason) this.#warn(this.reason = reason);
        await sleep(this.#clock, SECRETS_RETRY_MS, signal);
      }
    }
  }
}
