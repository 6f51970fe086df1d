/**
 * Members of 0.7.0 send advice only as sentences. This file reads them into the data that later
 * versions send. The patterns describe that release, so they do not follow changes of wording.
 */
import type {
  Advice,
  DeployPlan,
  PlanRemarks,
  Remark,
  StandbyNeed,
} from "../../../hosting/apps/protocol/mod.ts";

/** The named groups of a pattern are the fields of its code. */
type Patterns = Partial<Record<Advice["code"], RegExp>>;

const ERRORS: Patterns = {
  LOGIN_MISSING: /run muster secret set \S+ \S+ and enter USER:PASSWORD@(?<registry>\S+)/,
  LISTEN_MISSING: /programs\.(?<program>\S+) needs "listen"/,
  COMMAND_MISSING: /programs\.(?<program>\S+) needs a "command"/,
  NAME_TAKEN: /choose another name, or delete .* (?<app>\S+) --purge\. To move it.*/,
};

const REMARKS: Patterns = {
  HEALTH_PATH_MISSING: /^[^/]+\/(?<program>\S+) has no "health" path.*/,
  HEALTHCHECK_IGNORED: /^(?<program>\S+) counts as ready once it (?<readyOnceIt>\w+), since.*/,
  CELERY_STOP_SIGNAL: /^(?<app>[^/]+)\/(?<program>\S+) loses its running Celery tasks.*/,
  VOLUME_FROM_IMAGE:
    /^The volume (?<volume>\S+) is new: .* image's files on (?<member>.+?)(; (?<silent>.+) could.*)?$/,
  VOLUMES_PLACED: /^The programs follow their volumes.*|.*, so its volumes go there too.*/,
  FIRST_START: /^A first start has (?<minutes>\d+) minutes.*/,
  STANDBY_MISSING: /^Add "standby": true.*/,
  REPLICA_MISSING: /^Give \S+ "replicas": 2.*/,
};

const STANDBY_NEEDS: Readonly<Record<StandbyNeed, string>> = {
  "isolate": "needs --isolate",
  "voting-holder": "its volumes on a member",
  "three-voters": "three voters",
  "second-member": "has --deploys",
  "tagged-member": 'matches "on"',
};

const ABOUT_CLUSTER = /^(The quorum|Programs need)\b/;
const NAMES_A_RIVAL =
  /cannot have port|which is used by|would both serve| share |^The application /;

/** Builds the `remarks` that an older plan lacks. Advice not about the cluster goes to `app`. */
export function remarksInOlderPlan(plan: DeployPlan): PlanRemarks {
  const { app, notes, warnings = [], hostLoss } = plan;
  const advice = hostLoss?.advice ?? [];
  return {
    notes: notes.map(remarkIn),
    warnings: warnings.map(remarkIn),
    clusterAdvice: advice.filter((line) => ABOUT_CLUSTER.test(line)),
    appAdvice: { [app]: advice.filter((line) => !ABOUT_CLUSTER.test(line)).map(remarkIn) },
  };
}

/** The advice in the message of an error that has none in its details. */
export function adviceInOlderError(message: string): Advice | undefined {
  return firstMatch(message, ERRORS);
}

/** The words of an error about a conflict. The names of the other applications are among them. */
export function rivalsInOlderError(message: string): string[] {
  return NAMES_A_RIVAL.test(message) ? message.split(/[^\w-]+/) : [];
}

function remarkIn(line: string): Remark {
  const advice = firstMatch(line, REMARKS);
  // The fields that are not strings need a conversion.
  switch (advice?.code) {
    case "STANDBY_MISSING": {
      const all = Object.keys(STANDBY_NEEDS) as StandbyNeed[];
      return { ...advice, needs: all.filter((need) => line.includes(STANDBY_NEEDS[need])) };
    }
    case "VOLUME_FROM_IMAGE":
      return { ...advice, silent: advice.silent ? String(advice.silent).split(", ") : [] };
    case "FIRST_START":
      return { ...advice, minutes: Number(advice.minutes) };
    default:
      return advice ?? line;
  }
}

function firstMatch(sentence: string, patterns: Patterns): Advice | undefined {
  for (const [code, pattern] of Object.entries(patterns)) {
    const match = pattern.exec(sentence);
    if (match !== null) return { code, text: match[0], ...match.groups } as Advice;
  }
  return undefined;
}
