/**
 * The commands. Each has a file or a directory of its name, except that closely related ones share
 * one: `apps/` has those for applications, `queues/` those for jobs, and `disk/` also has `prune`.
 *
 *     program ──► COMMANDS[name] (loaded when used) ──► run(given, context) ──► exit code
 *                    kv ──► its own subcommands, the same way
 *
 * A command declares its flags, arguments and examples, from which its help is generated. It
 * queries a member through a client, and prints a table or one JSON document. Shared code is in the
 * other directories of `cli`.
 *
 * @module
 */
import type { Catalog, Command } from "../command.ts";
import { SUMMARIES } from "./summaries.ts";

/** The commands by help topic. Each loads on first use, so a node starts without them. */
const TOPICS: Catalog["topics"] = {
  "Get started": {
    init: async () => (await import("./init/mod.ts")).initCommand,
    dev: async () => (await import("./dev/mod.ts")).devCommand,
    machine: async () => (await import("./machine/mod.ts")).machineCommand,
    certs: async () => (await import("./certs_command.ts")).certsCommand,
    postgres: async () => (await import("./postgres/mod.ts")).postgresCommand,
    secret: async () => (await import("./secret_command.ts")).secretCommand,
    deploy: async () => (await import("./deploy_command.ts")).deployCommand,
    backups: async () => (await import("./backups/mod.ts")).backupsCommand,
    alerts: async () => (await import("./alerts_command.ts")).alertsCommand,
    status: async () => (await import("./status/mod.ts")).statusCommand,
    logs: async () => (await import("./logs_command.ts")).logsCommand,
    console: async () => (await import("./console/mod.ts")).consoleCommand,
  },
  "Applications": {
    releases: async () => (await import("./apps/mod.ts")).releasesCommand,
    rollback: async () => (await import("./project/mod.ts")).rollbackCommand,
    exec: async () => (await import("./apps/mod.ts")).execCommand,
    tunnel: async () => (await import("./apps/mod.ts")).tunnelCommand,
    volume: async () => (await import("./project/mod.ts")).volumeCommand,
    disk: async () => (await import("./disk/mod.ts")).diskCommand,
    prune: async () => (await import("./disk/mod.ts")).pruneCommand,
    maintenance: async () => (await import("./apps/mod.ts")).maintenanceCommand,
    undeploy: async () => (await import("./undeploy/mod.ts")).undeployCommand,
  },
  "Supervised programs": {
    ps: async () => (await import("./ps_command.ts")).psCommand,
    scale: async () => (await import("./order_commands.ts")).scaleCommand,
    reload: async () => (await import("./reload_command.ts")).reloadCommand,
    restart: async () => (await import("./order_commands.ts")).restartCommand,
    stop: async () => (await import("./order_commands.ts")).stopCommand,
    start: async () => (await import("./order_commands.ts")).startCommand,
    serve: async () => (await import("./serve_command.ts")).serveCommand,
    groups: async () => (await import("./groups_command.ts")).groupsCommand,
  },
  "Monitoring": {
    members: async () => (await import("./members_command.ts")).membersCommand,
    health: async () => (await import("./health_command.ts")).healthCommand,
    top: async () => (await import("./top/mod.ts")).topCommand,
    watch: async () => (await import("./watch_command.ts")).watchCommand,
    why: async () => (await import("./why_command.ts")).whyCommand,
    rtt: async () => (await import("./rtt_command.ts")).rttCommand,
  },
  "Security": {
    login: async () => (await import("./login_command.ts")).loginCommand,
    context: async () => (await import("./context_command.ts")).contextCommand,
    token: async () => (await import("./token_command.ts")).tokenCommand,
    role: async () => (await import("./role_command.ts")).roleCommand,
    ca: async () => (await import("./ca_command.ts")).caCommand,
  },
  "Maintenance": {
    drain: async () => (await import("./apps/mod.ts")).drainCommand,
    transfer: async () => (await import("./transfer_command.ts")).transferCommand,
    leave: async () => (await import("./leave_command.ts")).leaveCommand,
    remove: async () => (await import("./remove_command.ts")).removeCommand,
    backup: async () => (await import("./backup_command.ts")).backupCommand,
    restore: async () => (await import("./restore_command.ts")).restoreCommand,
    resume: async () => (await import("./apps/mod.ts")).resumeCommand,
  },
  "Job queues": {
    queue: async () => (await import("./queues/mod.ts")).queueCommand,
    schedule: async () => (await import("./queues/mod.ts")).scheduleCommand,
  },
  "Key-value store and locks": {
    kv: async () => (await import("./kv_command.ts")).kvCommand,
    lock: async () => (await import("./lock_command.ts")).lockCommand,
    locks: async () => (await import("./locks_command.ts")).locksCommand,
    leases: async () => (await import("./locks_command.ts")).leasesCommand,
    run: async () => (await import("./run_command.ts")).runCommand,
  },
  "Services": {
    call: async () => (await import("./call_command.ts")).callCommand,
    query: async () => (await import("./query_command.ts")).queryCommand,
    services: async () => (await import("./services_command.ts")).servicesCommand,
    stats: async () => (await import("./stats_command.ts")).statsCommand,
    policy: async () => (await import("./policy_command.ts")).policyCommand,
    route: async () => (await import("./route_command.ts")).routeCommand,
    tx: async () => (await import("./tx_command.ts")).txCommand,
  },
  "Events": {
    publish: async () => (await import("./topic_commands.ts")).publishCommand,
    subscribe: async () => (await import("./topic_commands.ts")).subscribeCommand,
  },
  "Tools": {
    sandbox: async () => (await import("./sandbox/mod.ts")).sandboxCommand,
    schema: async () => (await import("./schema_command.ts")).schemaCommand,
    rehearse: async () => (await import("./rehearse_command.ts")).rehearseCommand,
    completions: async () =>
      (await import("./completions_command.ts")).completionsCommandOf(CATALOG),
    version: async () => (await import("./version_command.ts")).versionCommand,
    help: async () => (await import("./help_command.ts")).helpCommandOf(CATALOG),
  },
};

/** Every command, in the order of the help. */
export const COMMANDS: Catalog["commands"] = Object.assign({}, ...Object.values(TOPICS));

/** Aliases familiar from other tools, with their commands. The longest match wins. */
export const ALIASES: Readonly<Record<string, string>> = {
  "ls": "members",
  "member": "members",
  "member list": "members",
  "member ls": "members",
  "members list": "members",
  "members ls": "members",
  "member remove": "remove",
  "member rm": "remove",
  "service": "services",
  "lease": "leases",
  "lease list": "leases",
  "lease ls": "leases",
  "policy ls": "policy list",
  "policy rm": "policy del",
  "policy delete": "policy del",
  "policy put": "policy set",
  "queues": "queue list",
  "queue ls": "queue list",
  "schedules": "schedule list",
  "schedule ls": "schedule list",
  "schedule delete": "schedule remove",
  "apps": "releases",
  "volumes": "volume list",
  "volume ls": "volume list",
  "volume rm": "volume delete",
  "secrets": "secret list",
  "secret ls": "secret list",
  "secret rm": "secret delete",
  "kv ls": "kv list",
  "kv rm": "kv del",
  "kv delete": "kv del",
  "kv set": "kv put",
};

/** Loads the unnamed command that runs a node. */
export async function nodeCommand(): Promise<Command> {
  return (await import("./node_command.ts")).nodeCommand;
}

/** All commands. */
export const CATALOG: Catalog = {
  commands: COMMANDS,
  topics: TOPICS,
  summaries: SUMMARIES,
  aliases: ALIASES,
  node: nodeCommand,
};
