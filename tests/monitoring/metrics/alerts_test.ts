import { assertEquals } from "@std/assert";
import { METRICS_SERVICE } from "../../../lib/monitoring/metrics/mod.ts";
import { METRICS, prometheusText } from "../../../lib/monitoring/metrics/prometheus/mod.ts";
import { madeFiles } from "../../../scripts/dev/dashboard.ts";
import { ALERT_RULES } from "../../../scripts/dev/monitoring/alert_rules.ts";
import { PANELS } from "../../../scripts/dev/monitoring/panels.ts";
import { SimCluster } from "../../sim/sim_cluster.ts";
import { readExposition } from "./exposition.ts";

const TOP = new URL("../../../", import.meta.url);
/** Seconds between two scrapes. */
const SCRAPE_S = 5;

const EXPRESSIONS = [
  ...ALERT_RULES.map(({ expr }) => expr),
  ...PANELS.flatMap(({ queries }) => queries.map(([expr]) => expr)),
];

Deno.test("the dashboard, the alerts and the page of metrics are those of the table", () => {
  for (const [path, text] of Object.entries(madeFiles())) {
    const kept = Deno.readTextFileSync(new URL(path, TOP));
    assertEquals(kept, text, `${path} is old: run scripts/dev/dashboard.ts`);
  }
});

Deno.test("every expression of the dashboard and the alerts names metrics that exist", () => {
  const names = new Set(
    METRICS.flatMap(({ name, type }) =>
      type === "histogram" ? ["bucket", "sum", "count"].map((part) => `${name}_${part}`) : [name]
    ),
  );
  const used = EXPRESSIONS.flatMap((expr) => expr.match(/\b(?:muster|process)_\w+/g) ?? []);
  assertEquals(used.filter((name) => !names.has(name)), []);
  assertEquals(used.length >= EXPRESSIONS.length, true);
});

/** Whether Prometheus's own tool is here: Debian has it in the package `prometheus`. */
const hasPromtool = await promtool(["--version"]).then(({ code }) => code === 0, () => false);
/** A sample of every metric. */
const SAMPLES = METRICS.map(({ name, type, labels = [] }) => [
  name,
  type === "histogram" ? { sumMs: 3, counts: [[20, 2]] } : 1,
  Object.fromEntries(labels.map((label) => [label, 'a "b"\\\n'])),
]);

async function promtool(args: string[], input = ""): Promise<{ code: number; text: string }> {
  const options = { args, stdin: "piped", stdout: "piped", stderr: "piped" } as const;
  const child = new Deno.Command("promtool", options).spawn();
  const writer = child.stdin.getWriter();
  await writer.write(new TextEncoder().encode(input));
  await writer.close();
  const { code, stdout, stderr } = await child.output();
  const decoder = new TextDecoder();
  return { code, text: decoder.decode(stdout) + decoder.decode(stderr) };
}

/** Has promtool check a file of JSON, which is YAML too. */
async function check(command: string[], content: unknown): Promise<void> {
  const file = Deno.makeTempFileSync({ suffix: ".yml" });
  try {
    Deno.writeTextFileSync(file, JSON.stringify(content));
    const { code, text } = await promtool([...command, file]);
    assertEquals(code, 0, text);
  } finally {
    Deno.removeSync(file);
  }
}

Deno.test({
  name: "promtool takes the text, the alerts, and every expression of the dashboard",
  ignore: !hasPromtool,
  fn: async () => {
    const exposed = prometheusText({ metrics: SAMPLES });
    for (
      const { code, text } of [
        await promtool(["check", "metrics"], exposed),
        await promtool(["check", "rules", alertsPath()]),
      ]
    ) assertEquals(code, 0, text);
    const rules = PANELS.flatMap(({ queries }) => queries).map(([expr], index) => ({
      record: `panel:${index}`,
      expr: expr.replaceAll("$__rate_interval", "1m").replaceAll("$job", "muster"),
    }));
    await check(["check", "rules"], { groups: [{ name: "panels", rules }] });
  },
});

Deno.test({
  name: "alerts fire when a master dies and the quorum goes, and end when it is back",
  ignore: !hasPromtool,
  fn: async () => {
    const recording = new Recording(await SimCluster.of(3, 5, { isDurable: true }));
    const { cluster } = recording;
    await recording.run(60);
    const master = cluster.running.find(({ node }) => node.master === node.id);
    master?.process.kill();
    await recording.run(60);
    const [second] = cluster.running;
    second?.process.kill();
    await recording.run(60);
    for (const { number } of [master, second].filter((each) => each !== undefined)) {
      void cluster.begin(number);
    }
    await recording.run(90);
    const firing = 'count by (alertname) (ALERTS{alertstate="firing"})';
    const expected: [second: number, alerts: Record<string, number>][] = [
      [55, {}],
      // Another leads at once: one member is down, and that is all.
      [115, { MusterMemberDown: 1 }],
      [175, { MusterMemberDown: 2, MusterNoMaster: 1, MusterNoQuorum: 1 }],
      [265, {}],
    ];
    await check(["test", "rules"], {
      rule_files: [alertsPath()],
      evaluation_interval: `${SCRAPE_S}s`,
      tests: [{
        interval: `${SCRAPE_S}s`,
        input_series: recording.series(),
        promql_expr_test: expected.map(([second, alerts]) => ({
          expr: firing,
          eval_time: `${second}s`,
          exp_samples: Object.entries(alerts).map(([alertname, value]) => ({
            labels: `{alertname="${alertname}"}`,
            value,
          })),
        })),
      }],
    });
  },
});

Deno.test({
  name: "queue alerts fire for a full, stalled queue with a dead job, and outlast a failover",
  ignore: !hasPromtool,
  fn: async () => {
    const values = [["muster_queue_usage_ratio{", 0.9], ["muster_queue_oldest_age_seconds{", 999], [
      'muster_queue_jobs{state="dead",',
      1,
    ]];
    const alerts = ["MusterQueueFilling", "MusterQueueStalled", "MusterDeadJobs"];
    await check(["test", "rules"], {
      rule_files: [alertsPath()],
      evaluation_interval: "10s",
      tests: [{
        interval: "10s",
        input_series: values.flatMap(([start, value]) => [
          { series: `${start}job="m",queue="idle",instance="a"}`, values: "0+0x50" },
          { series: `${start}job="m",queue="q",instance="a"}`, values: `${value}+0x40 stale` },
          { series: `${start}job="m",queue="q",instance="b"}`, values: `_x43 ${value}+0x9` },
        ]),
        promql_expr_test: [{
          expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
          eval_time: "450s",
          exp_samples: alerts.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
        }],
      }],
    });
  },
});

Deno.test({
  name: "web alerts fire for a program with many 5xx, and for a proxy that keeps exiting",
  ignore: !hasPromtool,
  fn: async () => {
    const requests = (program: string, status: string, step: number) => ({
      series: `muster_http_requests_total{job="m",program="${program}",status="${status}"}`,
      values: `0+${step}x50`,
    });
    await check(["test", "rules"], {
      rule_files: [alertsPath()],
      evaluation_interval: "10s",
      tests: [{
        interval: "10s",
        input_series: [
          ...[requests("bad", "2xx", 90), requests("bad", "5xx", 10)],
          ...[requests("good", "2xx", 99), requests("good", "5xx", 1), requests("idle", "5xx", 0)],
          { series: 'muster_http_proxy_restarts_total{instance="a"}', values: "0+1x50" },
          { series: 'muster_http_proxy_restarts_total{instance="b"}', values: "0+0x30 1+0x19" },
        ],
        promql_expr_test: [{
          expr: 'count by (alertname, program, instance) (ALERTS{alertstate="firing"})',
          eval_time: "450s",
          exp_samples: [
            { labels: '{alertname="MusterWebErrors",program="bad"}', value: 1 },
            { labels: '{alertname="MusterProxyFailing",instance="a"}', value: 1 },
          ],
        }],
      }],
    });
  },
});

Deno.test({
  name: "placement and check alerts fire, outlast a failover, and ignore a rescheduling",
  ignore: !hasPromtool,
  fn: async () => {
    const input = {
      'muster_app_replicas_missing{job="m",program="web",instance="a"}': "1+0x360 stale",
      'muster_app_replicas_missing{job="m",program="web",instance="b"}': "_x363 1+0x9",
      'muster_app_replicas_missing{job="m",program="moved"}': "0+0x360 1+0x5 0+0x9",
      'muster_volume_has_primary{job="m",app="down"}': "1+0x340 0+0x30",
      'muster_volume_has_primary{job="m",app="failing-over"}': "1+0x367 0+0x2",
      'muster_volume_copies_missing{job="m",app="down"}': "1+0x370",
      'muster_standby_ready{job="alone",app="lost"}': "0+0x370",
      'muster_standby_ready{job="m",app="filling"}': "1+0x340 0+0x30",
      'muster_program_check_failing{program="frozen"}': "0+0x360 1+0x9",
      'muster_program_check_failing{program="slow"}': "0+0x367 1+0x2",
      'muster_app_depends_on_member{job="m",name="a",effect="stops"}': "1+0x370",
      'muster_app_depends_on_member{job="m",name="b",effect="pauses"}': "1+0x370",
      'muster_app_depends_on_member{job="alone",name="c",effect="stops"}': "1+0x370",
      'muster_member_drained{job="m",name="b"}': "1+0x370",
      'muster_member_up{job="m",name="a"}': "1+0x370",
      'muster_member_up{job="m",name="b"}': "1+0x370",
      'muster_member_up{job="alone",name="c"}': "1+0x370",
    };
    await check(["test", "rules"], {
      rule_files: [alertsPath()],
      evaluation_interval: "10s",
      tests: [{
        interval: "10s",
        input_series: Object.entries(input).map(([series, values]) => ({ series, values })),
        promql_expr_test: [{
          expr: 'count by (alertname, program, name) (ALERTS{alertstate="firing"})',
          eval_time: "3700s",
          exp_samples: [
            '{alertname="MusterReplicasMissing",program="web"}',
            '{alertname="MusterNoPrimary"}',
            '{alertname="MusterCopyMissing"}',
            '{alertname="MusterStandbyNotReady"}',
            '{alertname="MusterCheckFailing",program="frozen"}',
            '{alertname="MusterSinglePointOfFailure",name="a"}',
            '{alertname="MusterMemberDrained",name="b"}',
          ].map((labels) => ({ labels, value: 1 })),
        }],
      }],
    });
  },
});

Deno.test({
  name: "backup alerts fire for none, an overdue one and a failing prune, and outlast a failover",
  ignore: !hasPromtool,
  fn: async () => {
    const always = (value: number) => `${value}+0x400`;
    const each = (name: string, value: number, ...jobs: string[]) =>
      Object.fromEntries(jobs.map((job) => [`${name}{job="${job}"}`, always(value)]));
    const input = {
      ...each("muster_app_release", 1, "unsecured", "off", "good", "masterless"),
      ...each("muster_is_master", 1, "unsecured", "off", "good", "empty"),
      ...each("muster_is_master", 0, "masterless"),
      ...each("muster_backup_interval_seconds", 3600, "good", "late", "never"),
      ...each("muster_backup_timestamp_seconds", 0, "never"),
      ...each("muster_backup_timestamp_seconds", 6000, "good", "off"),
      'muster_backup_timestamp_seconds{job="late",instance="a"}': "1+0x390 stale",
      'muster_backup_timestamp_seconds{job="late",instance="b"}': "_x392 1+0x9",
      'muster_volume_backup_timestamp_seconds{job="late",volume="old"}': always(1),
      'muster_volume_backup_timestamp_seconds{job="late",volume="fresh"}': always(9000),
      'muster_volume_backup_timestamp_seconds{job="good",volume="new"}': always(0),
      'muster_backup_prune_failing{job="late"}': always(1),
      'muster_backup_prune_failing{job="good"}': "0+0x300 1+0x99",
    };
    await check(["test", "rules"], {
      rule_files: [alertsPath()],
      evaluation_interval: "30s",
      tests: [{
        interval: "30s",
        input_series: Object.entries(input).map(([series, values]) => ({ series, values })),
        promql_expr_test: [{
          expr: 'count by (alertname, job, volume) (ALERTS{alertstate="firing"})',
          eval_time: "12000s",
          exp_samples: [
            '{alertname="MusterNoMaster",job="masterless"}',
            '{alertname="MusterNoBackup",job="unsecured"}',
            '{alertname="MusterNoBackup",job="off"}',
            '{alertname="MusterNoBackup",job="never"}',
            '{alertname="MusterBackupOverdue",job="late"}',
            '{alertname="MusterVolumeBackupOverdue",job="late",volume="old"}',
            '{alertname="MusterBackupPruneFailing",job="late"}',
          ].map((labels) => ({ labels, value: 1 })),
        }],
      }],
    });
  },
});

function alertsPath(): string {
  return new URL("scripts/deploy/alerts.yml", TOP).pathname;
}

/** What Prometheus would have of a simulated cluster. */
class Recording {
  readonly cluster: SimCluster;
  /** The values of each series, scrape after scrape; `_`: none, `stale`: none any more. */
  readonly #values = new Map<string, string[]>();
  #scrapes = 0;

  constructor(cluster: SimCluster) {
    this.cluster = cluster;
  }

  /** Lets the world go on, and scrapes all that run. */
  async run(seconds: number): Promise<void> {
    for (let left = seconds; left > 0; left -= SCRAPE_S) {
      const { world, running } = this.cluster;
      const until = world.now + SCRAPE_S * 1_000;
      for (const { number, node } of running) {
        // A node answers itself at once, in no time of its world: what measures is loaded when it
        // is first asked, and that takes time of this machine.
        const answer = await node.call(METRICS_SERVICE, null, { node: node.id });
        this.#take(`n${number}`, prometheusText(answer));
      }
      this.#scrapes++;
      for (const values of this.#values.values()) {
        if (values.length === this.#scrapes) continue;
        // Prometheus notes it when a series ends: its last value counts no more.
        values.push(/\d/.test(values.at(-1) ?? "") ? "stale" : "_");
      }
      await world.run(until - world.now);
    }
  }

  #take(instance: string, text: string): void {
    for (const { name, labels, value } of readExposition(text)) {
      const pairs = Object.entries({ job: "muster", instance, ...labels })
        .map(([label, of]) => `${label}=${JSON.stringify(of)}`);
      const key = `${name}{${pairs.join(",")}}`;
      const values = this.#values.get(key) ?? new Array<string>(this.#scrapes).fill("_");
      this.#values.set(key, values);
      values.push(String(value));
    }
  }

  /** As a test of promtool wants them. */
  series(): { series: string; values: string }[] {
    return [...this.#values].map(([series, values]) => ({ series, values: values.join(" ") }));
  }
}
