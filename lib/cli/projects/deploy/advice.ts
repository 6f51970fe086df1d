/**
 * The master knows nothing of Compose, so its advice names fields of `services.json`. These tables
 * reword it. They affect only the output, and a line that they do not know is printed as it is.
 * `advice_test.ts` ties each pattern to the source of its message.
 */
import { REGISTRY_LOGIN } from "../../../base/core/mod.ts";

interface Rewording {
  readonly pattern: RegExp;
  /** An empty string drops what the pattern matches. */
  readonly text: string;
}

const ERRORS: readonly Rewording[] = [
  {
    pattern: new RegExp(`run muster secret set \\S+ ${REGISTRY_LOGIN} and enter `),
    text: `deploy with the environment variable ${REGISTRY_LOGIN}=`,
  },
  { pattern: /programs\.(\S+) needs "listen"/, text: "x-muster.$1 needs listen" },
  { pattern: /programs\.(\S+) needs a "command"/, text: "services.$1 needs a command" },
  {
    pattern: /choose another name(, or delete .* --purge)\. To move it.*/,
    text: "use another --project, or give the service another application in x-muster$1",
  },
  {
    pattern: /has another value for (.+), set with .*/,
    text: "$&: to keep it, add secrets: [$1] to the service in x-muster. " +
      "To take the file's value, add --replace-secrets",
  },
  { pattern: /and deploy with --image/, text: "and name its image in place of build" },
];

function notesFor(service: string): Rewording[] {
  return [
    {
      pattern: /^Add "standby": true to [^,]+, for/,
      text: `Add x-muster: { ${service}: { standby: true } } for`,
    },
    {
      pattern: /^Give \S+ "replicas": 2,/,
      text: "Add deploy: { replicas: 2 } to avoid the pause,",
    },
    {
      pattern: /^\S+ has no "health" path in "http", so it/,
      text: "Without a healthcheck, it",
    },
    { pattern: /(HEALTHCHECK is ignored): .*/, text: "$1: add a healthcheck to the service" },
    { pattern: /set "stopSignal": "(\w+)"/, text: "set stop_signal: $1" },
    { pattern: /(is new: it starts) with the image's files/, text: "$1 without data" },
    { pattern: /(that needs three voters) and a second member that may vote, has .*/, text: "$1" },
    // The note about a new volume names its member, and these would repeat for every service.
    { pattern: /^The programs follow their volumes.*|.*, so its volumes go there too.*/, text: "" },
    { pattern: /^(A first start has .* its volume): .*/, text: "$1: see muster logs" },
  ];
}

/** Rewords a note, a warning or advice about a service. It is empty if it is not worth a line. */
export function noteInComposeTerms(note: string, service: string): string {
  return reworded(note, notesFor(service));
}

/** Whether advice is about the cluster, and so the same for every service. */
export function isAboutCluster(advice: string): boolean {
  return /^(The quorum|Programs need)\b/.test(advice);
}

/** Rewords an error's message. */
export function errorInComposeTerms(message: string): string {
  return reworded(message, ERRORS);
}

function reworded(line: string, table: readonly Rewording[]): string {
  return table.reduce((result, { pattern, text }) => result.replace(pattern, text), line);
}
