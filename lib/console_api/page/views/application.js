import { url, useQuery } from "../api.js";
import { box, card, link, loaded, memberLink, stats, table, view } from "../components.js";
import { bytes, cli, percent } from "../format.js";
import { h } from "../libraries.js";
import { timelineCard } from "../marks.js";
import { rangePicker, useHistory } from "../range.js";
import { problemList, problemsOf, stateBadge, useProblems } from "../problems.js";
import { certificatesCard } from "./app_certificates.js";
import { CronProgram } from "./app_cron.js";
import { AppLogs, ErrorLines } from "./app_logs.js";
import { placementCard, privatePortsCard, risksCard } from "./app_placement.js";
import { namesCard, onceCard, portsCard } from "./app_project.js";
import { releaseCards } from "./app_releases.js";
import { urlsCard } from "./app_urls.js";
import { Variables } from "./app_variables.js";
import { Volumes } from "./app_volumes.js";
import { overridesOf, programBadge, readyOf } from "./services.js";
import { ProgramUsage, usageOf } from "./usage.js";
import {
  errorCount,
  hadTraffic,
  trafficCharts,
  trafficOf,
  trafficStats,
  webCard,
} from "./web_traffic.js";

/** @import { Query } from "../api.js" */
/** @import { AppView } from "../../../hosting/apps/protocol/mod.ts" */
/** @import { ClusterPrograms, MemberProgram } from "../../../messaging/client/surveys/mod.ts" */
/** @import { Problem } from "../../../monitoring/health/mod.ts" */
/** @import { Content } from "../libraries.js" */

/** @param {{ name: string, tab: string | undefined }} props */
export function Application({ name, tab }) {
  /** @type {Query<AppView>} */
  const query = useQuery(url`apps/${name}`);
  const project = query.data?.project;
  const live = query.data?.live;
  const { data: health } = useProblems();
  const problems = health?.problems ?? [];
  return view(
    {
      title: name,
      parents: [link("apps", "Applications"), ...project ? [`Project ${project}`] : []],
      actions: query.data?.siblings?.map((each) => link(url`apps/${each}`, each)),
      status: [
        stateBadge(name, health),
        live && h("span", { class: "badge neutral" }, `release ${live}`),
      ],
    },
    loaded(query, (app) => {
      /** @type {Record<string, Content>} */
      const tabs = {
        summary: h(Summary, { app, problems: problemsOf(name, problems) }),
        placement: app.placement?.[0] &&
          [risksCard([app]), app.placement.map((each) => placementCard(name, each))],
        logs: h(AppLogs, { app }),
        cron: app.cron?.map((cron) => h(CronProgram, { key: cron.program, app: name, cron })),
        volumes: app.volumes && h(Volumes, { volumes: app.volumes, problems }),
        variables: h(Variables, { app: name }),
        releases: releaseCards(app),
      };
      const names = Object.keys(tabs).filter((each) => tabs[each]);
      const current = names.find((each) => each === tab) ?? "summary";
      const links = names.map((each) =>
        h("a", { href: url`#apps/${name}/${each}`, "aria-current": each === current }, each)
      );
      return [box("tabs", links), tabs[current]];
    }),
  );
}

/** @param {{ app: AppView, problems: Problem[] }} props */
function Summary({ app, problems }) {
  /** @type {Query<ClusterPrograms>} */
  const all = useQuery("programs");
  const traffic = trafficOf(app.name);
  const history = useHistory(url`history?app=${app.name}`, app.name);
  const isWeb = traffic !== undefined || hadTraffic(history);
  const programs = all.data?.programs.filter((program) => program.app === app.name) ?? [];
  const workers = programs.flatMap((program) => program.workers);
  const attention = problems.length > 0 && card("Needs attention", null, problemList(problems));
  // With only `once` programs, nothing is meant to be running.
  if (app.once && app.placement.length === 0) {
    return [attention, onceCard(app), h(ErrorLines, { app: app.name }), namesCard(app)];
  }
  return [
    attention,
    all.data && urlsCard(app, programs),
    privatePortsCard(app),
    portsCard(app),
    (traffic || workers.length > 0) && stats({
      ...trafficStats(traffic, history),
      "Workers ready": readyOf(programs),
      "Crashes": crashesOf(workers),
    }),
    isWeb && [rangePicker(history), box("columns charts", trafficCharts(history))],
    h(ErrorLines, { app: app.name }),
    card("Programs", cli("ps"), loaded(all, () => programTable(programs))),
    onceCard(app),
    namesCard(app),
    !isWeb && rangePicker(history),
    h(ProgramUsage, { kind: "app", name: app.name }),
    timelineCard(history),
    webCard(programs),
    app.certificates && certificatesCard(app.certificates),
  ];
}

/** @param {MemberProgram["workers"]} workers */
function crashesOf(workers) {
  return errorCount(workers.reduce((sum, { restarts }) => sum + restarts, 0));
}

/**
 * The sum of its workers' memory stands in until the program has been measured.
 *
 * @param {MemberProgram} program
 */
function memoryOf(program) {
  const ofWorkers = program.workers.reduce((sum, { memoryBytes }) => sum + (memoryBytes ?? 0), 0);
  return usageOf(program)?.memoryBytes ?? (ofWorkers || null);
}

/** @param {MemberProgram[]} programs */
function programTable(programs) {
  return table(programs, [
    ["Name", ({ program }) => link(url`services/${program}`, program)],
    ["Member", ({ member }) => memberLink(member)],
    ["State", programBadge],
    [
      "Note",
      (each) => [each.reason ?? [], overridesOf(each)].flat().join(", ") || null,
      "fill wide",
    ],
    ["Workers ready", (program) => readyOf([program]), "number wide"],
    ["CPU", (program) => percent(usageOf(program)?.cpu), "number wide"],
    ["Memory", (program) => bytes(memoryOf(program)), "number wide"],
    ["Crashes", ({ workers }) => crashesOf(workers), "number wide"],
  ], "No program is running");
}
