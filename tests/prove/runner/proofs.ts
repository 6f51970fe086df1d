/** The long tests that `deno task prove` runs. Each script's header explains its arguments. */

/** One long test. */
export interface Proof {
  /** Its file in `tests/prove`. */
  readonly script: string;
  /** Its prerequisites, such as programs or `root`. See `isAvailable` in `needs.ts`. */
  readonly needs?: readonly string[];
  /**
   * The script runs once for each string, with that string's words as arguments. Default: once,
   * without any. `needs.ts` expands placeholders such as `{release}`.
   */
  readonly runs?: readonly string[];
  /** The arguments of each run under `--short`. Default: `runs`. */
  readonly short?: readonly string[];
  /** Its time limit under `--short`, if the usual one in `main.ts` is too low. */
  readonly shortTimeoutMs?: number;
  /**
   * Whether it must run alone, because it checks latency, fails on an unplanned election, or
   * saturates the host.
   */
  readonly isExclusive?: true;
}

// Lists of prerequisites that several proofs share. `LAB` is for hosts in network namespaces, and
// `SERVERS` for hosts that also boot Debian.
const LAB = ["root", "ip", "unshare"];
const HTTPS = [...LAB, "pebble", "curl", "openssl"];
const AIOSMTPD = "/usr/lib/python3/dist-packages/aiosmtpd";
const BANK = [...LAB, "go", "postgresql", "mariadb-install-db", "SQL drivers"];
const XATMI = [...BANK, "cc", "make", "pkg-config", "ecpg", "/usr/include/db.h"];
const STORES = ["git", "redis-server", "/usr/sbin/mariadbd", "SQL drivers"];
const STANDBY = [
  ...LAB,
  ...STORES,
  "bwrap",
  "cc",
  "mkfs.ext4",
  "/usr/bin/restic",
  "/usr/bin/rsync",
];
const STANDBY_USERS = [...STANDBY, "pasta", "skopeo", "/bin/busybox"];
const CLIENTS = ["curl", "openssl", "pgrep", "ssh-keygen"];
const SERVERS = [
  ...LAB,
  ...CLIENTS,
  "releases",
  "debootstrap",
  "nsenter",
  "npm",
  "npx",
  "mkfs.ext4",
  "python3",
];
const GUEST = ["qemu-system-x86_64", "/bin/busybox"];
const REAL_APPS = [...LAB, ...CLIENTS, "git", "apt-get", "micromamba", "npm"];

/**
 * The proofs by name, in the order in which they start. Long proofs alternate with proofs that
 * mostly wait, so that concurrent ones compete less for the CPU.
 */
export const PROOFS: Readonly<Record<string, Proof>> = {
  "real-apps": {
    script: "real_apps.ts",
    isExclusive: true,
    needs: REAL_APPS,
    runs: ["", "--control"],
    short: ["--short"],
  },
  backups: {
    script: "backups.ts",
    isExclusive: true,
    needs: [...LAB, "restic", "bwrap", "/usr/bin/python3"],
    short: ["--trees 2 --backups 3 --step volume trees sqlite killMember links"],
  },
  "host-traffic": {
    script: "host_traffic.ts",
    isExclusive: true,
    needs: LAB,
    short: ["--megabytes 256 --idle-minutes 1"],
  },
  proxy: {
    script: "proxy.ts",
    isExclusive: true,
    needs: [
      ...LAB,
      "openssl",
      "npm",
      "curl",
      "nghttp",
      "h2load",
      "go",
      "chromium-headless-shell",
      "firefox-esr",
      "caddy",
      "tc",
      "haproxy",
    ],
    short: ["--short"],
  },
  serving: {
    script: "serving.ts",
    isExclusive: true,
    needs: ["python3", "jq"],
    short: ["--times 1"],
  },
  failover: {
    script: "failover.ts",
    isExclusive: true,
    runs: ["--data"],
    short: ["--data --only kills --kills 5", "--data --only cuts --cuts 1"],
  },
  "failure-detection": {
    script: "failure_detection.ts",
    isExclusive: true,
    short: ["--kills 3 --leaves 3 --joins 3"],
  },
  "busy-host": {
    script: "busy_host.ts",
    isExclusive: true,
    needs: ["releases", "cc"],
    short: ["stalls"],
  },
  secured: {
    script: "secured.ts",
    isExclusive: true,
    short: ["--only renewals", "--only failovers --rounds 3"],
  },
  hostile: { script: "hostile.ts", isExclusive: true, short: ["--seconds 5"] },
  crowd: {
    script: "crowd.ts",
    isExclusive: true,
    runs: ["", "--nodes 30 --rate 1000"],
    short: ["--nodes 20 --seconds 10"],
  },
  history: {
    script: "history.ts",
    needs: [...LAB, "node", "chromium-headless-shell"],
    short: ["--wait 90"],
  },
  logs: { script: "logs.ts", isExclusive: true, needs: LAB, short: ["10"] },
  backlog: { script: "backlog.ts", isExclusive: true, short: ["--jobs 50000 --cycles 20000"] },
  "large-state": {
    script: "large_state.ts",
    isExclusive: true,
    short: ["--keys 50000 --rounds 1"],
  },
  "waiting-workflows": {
    script: "waiting_workflows.ts",
    isExclusive: true,
    short: ["--workflows 10000 --seconds 60"],
  },
  "console-paging": {
    script: "console_paging.ts",
    isExclusive: true,
    needs: ["chromium-headless-shell"],
    runs: ["{chromium}"],
    short: ["{chromium} 10000"],
  },
  recovery: { script: "recovery.ts", needs: REAL_APPS, short: ["mount"] },
  alerts: {
    script: "alerts.ts",
    needs: [...LAB, "postgresql", "restic", "etcd", "openssl", AIOSMTPD],
    short: ["lost-majority"],
  },
  "queue-chaos": {
    script: "queue_chaos.ts",
    needs: [...LAB, "python3", "go", "postgresql"],
    runs: ["", "--postgres", "--silent --seconds 100", "--silent --postgres --seconds 100"],
    short: ["--seconds 30"],
  },
  "database-machines": {
    script: "database_machines.ts",
    needs: [...SERVERS, "pebble", AIOSMTPD],
    short: ["--short"],
  },
  "standby-machines": { script: "standby_machines.ts", needs: SERVERS, short: ["--short"] },
  reboot: { script: "reboot.ts", needs: SERVERS, short: ["--slow-boot-seconds 5"] },
  cron: {
    script: "cron.ts",
    needs: [...LAB, "postgresql"],
    runs: ["", "--postgres"],
    short: ["--short"],
  },
  streams: { script: "streams.ts", needs: ["python3"], short: ["--megabytes 128"] },
  images: {
    script: "images.ts",
    needs: [...SERVERS, "docker-registry", "docker-compose", "/bin/busybox", "pebble"],
    short: ["web"],
  },
  compose: {
    script: "compose.ts",
    needs: [...SERVERS, "docker-registry", "docker-compose", "pebble", "g++", "make", "micromamba"],
    short: ["changes"],
  },
  users: {
    script: "users.ts",
    needs: [...SERVERS, "docker-registry", "docker-compose", "/bin/busybox"],
    short: ["services"],
  },
  apparmor: {
    script: "apparmor.ts",
    needs: [...SERVERS, "docker-registry", "docker-compose", "pebble", ...GUEST],
    runs: ["debian", "restricted"],
    short: ["restricted"],
    shortTimeoutMs: 120 * 60_000,
  },
  workflows: {
    script: "workflows.ts",
    needs: [...LAB, "python3", "postgresql"],
    runs: ["--single-slot", "--single-slot --postgres", "--silent --postgres --rate 25"],
    short: ["--workflows 300 --rate 10"],
  },
  sites: {
    script: "sites.ts",
    needs: [
      ...HTTPS,
      "npm",
      "nginx",
      "apache2",
      "php",
      "/usr/lib/apache2/modules/libphp8.2.so",
      "etcd",
      "etcdctl",
      "chromium-headless-shell",
    ],
    runs: ["", "--etcd"],
    short: [""],
  },
  "stop-first": {
    script: "stop_first.ts",
    needs: [...LAB, "git", "micromamba"],
    short: ["--short"],
  },
  machines: {
    script: "machines.ts",
    needs: [...SERVERS, "haproxy", "pebble"],
    short: ["upgrade-and-recover"],
  },
  chaos: { script: "chaos.ts", needs: ["cc"], runs: ["--minutes 10"], short: ["--minutes 1"] },
  "bank-failover": {
    script: "bank_failover.ts",
    needs: [...BANK, "bwrap", "patroni"],
    short: ["--only jobs --faults power-off"],
  },
  postgres: {
    script: "postgres.ts",
    needs: [...LAB, "bwrap", "postgresql", "patroni", "restic", "mkfs.ext4"],
    short: ["--only switchover,session-settings,cut-primary-master,without-synchronous-mode"],
  },
  "postgres-dumps": {
    script: "postgres_dumps.ts",
    needs: [...LAB, "apt-get", "micromamba", "openssl", "patroni"],
    short: ["django"],
  },
  "replicated-service": {
    script: "replicated_service.ts",
    needs: [...LAB, "bwrap", "postgresql", "patroni", "docker-registry", "docker-compose"],
  },
  restores: {
    script: "restores.ts",
    needs: [...LAB, "releases", "bwrap", "postgresql", "patroni", "apt-get", "micromamba"],
    runs: ["--restic 0.14", "--restic 0.18 --seed 2"],
    short: ["--short"],
  },
  standby: {
    script: "standby.ts",
    needs: STANDBY,
    short: ["--short"],
  },
  "standby-users": {
    script: "standby.ts",
    needs: STANDBY_USERS,
    runs: ["--users"],
    short: ["--users --short"],
  },
  "standby-wait": {
    script: "standby.ts",
    needs: STANDBY_USERS,
    runs: ["--wait", "--wait --users --seed 3"],
    short: ["--wait --short"],
  },
  "standby-stalls": {
    script: "standby.ts",
    isExclusive: true,
    needs: STANDBY,
    runs: ["--wait --clusters 1 --only stall-*"],
    short: ["--wait --clusters 1 --only stall-large-response,stall-dead-standby"],
  },
  deploy: {
    script: "deploy.ts",
    needs: [...LAB, "bwrap", "node", "haproxy"],
    short: ["--short --only update,bad,off"],
  },
  "npm-from-git": { script: "npm_from_git.sh", needs: ["bash", "git", "npm"] },
  "xatmi-bank": {
    script: "xatmi_bank.ts",
    needs: [...XATMI, "bwrap", "patroni"],
    runs: [
      "",
      "--silent --seconds 90",
      "--postgresql",
      "--postgresql --silent --seconds 90",
      "--failover",
    ],
    short: ["--seconds 30"],
  },
  exec: { script: "exec.ts", needs: LAB, short: ["--megabytes 256"] },
  bank: {
    script: "bank.ts",
    needs: [...BANK, "cc"],
    runs: ["", "--silent --seconds 180 --jobs 2000"],
    short: ["--seconds 1 --jobs 100 --rest-ms 1"],
  },
  web: {
    script: "web.ts",
    needs: [...LAB, "npm", "go", "gunicorn", "uvicorn", "haproxy", "caddy", "nginx", "wrk"],
    short: ["--short --only reload,bad,crash"],
  },
  certificates: {
    script: "certificates.ts",
    needs: [...HTTPS, "etcd"],
    runs: ["faults", "members", "etcd", "resume"],
    short: ["resume"],
  },
  "released-service": {
    script: "released_service.ts",
    needs: [
      ...LAB,
      "releases",
      "bwrap",
      "pasta",
      "skopeo",
      "restic",
      "postgresql",
      "patroni",
      "docker-registry",
      "docker-compose",
    ],
  },
  "released-workflows": {
    script: "released_workflows.ts",
    needs: ["releases", "go", "python3"],
    short: ["--short"],
  },
  upgrade: {
    script: "upgrade.ts",
    needs: ["releases"],
    runs: ["--other {release}", "--other {release} --kill"],
    short: ["--other {release}"],
  },
};
