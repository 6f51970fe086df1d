/** The long tests that `deno task prove` runs. Each script's header explains its arguments. */

/** One long test. */
export interface Proof {
  /** Its file in `scripts/prove`. */
  readonly script: string;
  /** See `isAvailable`. */
  readonly needs?: readonly string[];
  /** The arguments of each run. Default: one run without any. See `expand` for placeholders. */
  readonly runs?: readonly string[];
  /** The same with `--short`. Default: `runs`. */
  readonly short?: readonly string[];
}

const LAB = ["root", "ip", "unshare"];
const AIOSMTPD = "/usr/lib/python3/dist-packages/aiosmtpd";
const XATMI = [...LAB, "cc", "go", "ecpg", "postgresql", "/usr/include/db.h"];
const REAL_APPS = [...LAB, "apt-get", "micromamba", "npm"];

/** By name, in the order in which they run. */
export const PROOFS: Readonly<Record<string, Proof>> = {
  chaos: { script: "chaos.ts", needs: ["cc"], runs: ["--minutes 10"], short: ["--minutes 2"] },
  bank: {
    script: "bank.ts",
    needs: [...LAB, "cc", "postgresql", "mariadb-install-db"],
    runs: ["", "--silent --seconds 180 --jobs 2000"],
    short: ["--seconds 1 --jobs 100 --rest-ms 1"],
  },
  "bank-failover": {
    script: "bank_failover.ts",
    needs: [...LAB, "bwrap", "go", "postgresql", "patroni", "mariadb-install-db"],
    short: ["--faults power-off"],
  },
  "xatmi-bank": {
    script: "xatmi_bank.ts",
    needs: XATMI,
    runs: ["", "--silent --seconds 90", "--postgresql", "--postgresql --silent --seconds 90"],
    short: ["--seconds 30", "--postgresql --seconds 1"],
  },
  "xatmi-failover": {
    script: "xatmi_bank.ts",
    needs: [...XATMI, "bwrap", "patroni"],
    runs: ["--failover"],
  },
  "queue-chaos": {
    script: "queue_chaos.ts",
    needs: [...LAB, "python3", "go", "postgresql"],
    runs: ["", "--postgres", "--silent --seconds 100", "--silent --postgres --seconds 100"],
    short: ["--seconds 30"],
  },
  workflows: {
    script: "workflows.ts",
    needs: [...LAB, "python3", "postgresql"],
    runs: ["--single-slot", "--single-slot --postgres", "--silent --postgres --rate 25"],
    short: ["--workflows 1000"],
  },
  "waiting-workflows": {
    script: "waiting_workflows.ts",
    short: ["--workflows 10000 --seconds 60"],
  },
  "released-workflows": { script: "released_workflows.ts", needs: ["releases", "go", "python3"] },
  failover: {
    script: "failover.ts",
    runs: ["--data"],
    short: ["--data --kills 5 --stops 1 --cuts 1"],
  },
  "failure-detection": {
    script: "failure_detection.ts",
    short: ["--kills 3 --leaves 3 --joins 3"],
  },
  "busy-host": { script: "busy_host.ts", needs: ["releases", "cc"], short: ["stalls"] },
  serving: { script: "serving.ts", needs: ["python3", "jq"], short: ["--times 1"] },
  streams: { script: "streams.ts", needs: ["python3"], short: ["--megabytes 128"] },
  certificates: {
    script: "certificates.ts",
    needs: [...LAB, "pebble", "etcd"],
    runs: ["faults", "members", "etcd", "resume"],
    short: ["resume"],
  },
  sites: {
    script: "sites.ts",
    needs: [
      ...LAB,
      "npm",
      "nginx",
      "apache2",
      "php",
      "pebble",
      "etcd",
      "etcdctl",
      "chromium-headless-shell",
    ],
    runs: ["", "--etcd"],
    short: [""],
  },
  web: {
    script: "web.ts",
    needs: [...LAB, "npm", "go", "gunicorn", "uvicorn", "haproxy", "caddy", "nginx", "wrk"],
    short: ["--short"],
  },
  deploy: { script: "deploy.ts", needs: [...LAB, "bwrap", "node", "haproxy"], short: ["--short"] },
  "stop-first": { script: "stop_first.ts", needs: [...LAB, "git", "gitea"] },
  exec: { script: "exec.ts", needs: LAB, short: ["--megabytes 128"] },
  cron: { script: "cron.ts", needs: [...LAB, "postgresql"], runs: ["", "--postgres"], short: [""] },
  "host-traffic": {
    script: "host_traffic.ts",
    needs: LAB,
    short: ["--megabytes 128 --idle-minutes 1"],
  },
  logs: { script: "logs.ts", needs: LAB, short: ["10"] },
  backups: {
    script: "backups.ts",
    needs: [...LAB, "restic", "bwrap", "/usr/bin/python3"],
    short: ["--trees 2 --backups 3 --step volume trees sqlite killMember links"],
  },
  alerts: {
    script: "alerts.ts",
    needs: [...LAB, "postgresql", "restic", "etcd", "openssl", AIOSMTPD],
    short: ["dead-host lost-majority"],
  },
  "quiet-alerts": {
    script: "database_machines.ts",
    needs: [...LAB, "releases", "debootstrap", "openssl", AIOSMTPD],
    runs: ["--alerts"],
  },
  crowd: { script: "crowd.ts", short: ["--nodes 20 --seconds 10"] },
  "many-joins": { script: "many_joins.ts", short: ["--nodes 10"] },
  "many-leaves": { script: "many_leaves.ts", short: ["--nodes 10 --rounds 1"] },
  backlog: { script: "backlog.ts", short: ["--jobs 50000 --cycles 20000"] },
  "large-state": { script: "large_state.ts", short: ["--keys 50000 --rounds 1"] },
  "console-paging": {
    script: "console_paging.ts",
    needs: ["chromium-headless-shell"],
    runs: ["{chromium}"],
    short: ["{chromium} 10000"],
  },
  secured: { script: "secured.ts", short: ["--seconds 5 --rounds 1"] },
  hostile: { script: "hostile.ts", short: ["--seconds 5"] },
  upgrade: { script: "upgrade.ts", needs: ["releases"], runs: ["--other {release}"] },
  "mixed-versions": {
    script: "mixed_versions.ts",
    needs: ["releases"],
    runs: ["--other {release}"],
    short: ["--other {release} --rounds 1"],
  },
  "npm-from-git": { script: "npm_from_git.sh", needs: ["bash", "git", "npm"] },
  postgres: { script: "postgres.ts", needs: [...LAB, "bwrap", "postgresql", "patroni", "restic"] },
  machines: {
    script: "machines.ts",
    needs: [...LAB, "releases", "debootstrap", "haproxy", "pebble"],
    short: ["readme last-release"],
  },
  "database-machines": {
    script: "database_machines.ts",
    needs: [...LAB, "releases", "debootstrap"],
  },
  images: {
    script: "images.ts",
    needs: [...LAB, "releases", "debootstrap", "docker-registry", "/bin/busybox"],
    short: ["web"],
  },
  "real-apps": { script: "real_apps.ts", needs: REAL_APPS, short: ["--hosts"] },
  recovery: { script: "recovery.ts", needs: REAL_APPS, short: ["mount"] },
};
