import { assertEquals, assertThrows } from "@std/assert";
import {
  programsOf,
  readApplication,
  withDefaults,
} from "../../../../lib/hosting/apps/config/mod.ts";

const WEB = { command: "node-red", http: { port: 1880 } };
const BEAT = { command: "celery -A shop beat", protocol: "none" };
const WORKER = { command: ".venv/bin/python -m celery -A shop worker", protocol: "none" };
const VOLUME = { volumes: { files: { path: "storage" } } };
const IMAGE = { image: "shop", volumes: { files: { path: "/data" } } };

function releaseOf(app: object, file: object = {}) {
  return withDefaults(readApplication({ name: "shop", programs: { app }, ...file }));
}

Deno.test("a release stores the defaults that its programs need, and no others", () => {
  const stopFirst = { replace: "stop-first" };
  const rows = [
    { app: WEB, file: VOLUME, added: stopFirst },
    { app: { command: "service" }, file: VOLUME, added: stopFirst },
    { app: WEB },
    { app: { ...WEB, workers: "1..2" }, file: VOLUME },
    { app: { ...WEB, replace: "overlap" }, file: VOLUME },
    { app: { command: "daemon", protocol: "none" }, file: VOLUME },
    { app: BEAT, added: { singleton: true } },
    { app: { ...BEAT, command: "cd src && celery beat 2>&1" }, added: { singleton: true } },
    { app: BEAT, file: VOLUME },
    { app: { ...BEAT, replicas: 1 } },
    { app: { ...BEAT, replicas: 2, singleton: false } },
    { app: { ...BEAT, singleton: false, workers: 2 } },
    { app: { command: "php artisan schedule:run", cron: "* * * * *" } },
    { app: { ...WEB, command: "node clock.js" } },
    { app: WORKER, added: { stopSignal: "SIGINT" } },
    {
      app: { ...WORKER, command: "celery worker -B" },
      file: VOLUME,
      added: { stopSignal: "SIGINT" },
    },
    { app: { ...WORKER, stopSignal: "SIGTERM" } },
    { app: { ...WORKER, command: "celery worker --pool=threads" } },
    { app: WORKER, file: IMAGE, added: { stopSignal: "SIGINT" } },
    { app: { ...WORKER, stopGroup: false }, file: IMAGE },
    { app: WORKER, file: { ...IMAGE, users: "image" } },
  ];
  for (const { app, file, added } of rows) {
    const stored: unknown = releaseOf(app, file).programs["app"];
    assertEquals(stored, { ...app, ...added }, JSON.stringify([app, file]));
  }
});

Deno.test("a scheduler that may or may not be meant to run once is refused", () => {
  const apps = [
    { ...WORKER, command: "celery -A shop worker -B" },
    { ...WORKER, command: "celery beat & celery worker" },
    { ...WORKER, command: "python manage.py run_huey" },
    { ...WEB, command: "crond && exec apache2" },
    { ...BEAT, workers: 3 },
    { ...BEAT, replicas: 1, workers: 3 },
    { ...WORKER, command: "celery worker -B", replicas: 3 },
  ];
  for (const app of apps) assertThrows(() => releaseOf(app), TypeError, '"singleton": false');
});

Deno.test("overlap applies to an image, and is refused where it cannot", () => {
  const replaceOf = (app: object) => programsOf(releaseOf(app, IMAGE))[0]?.plan.replace;
  assertEquals(replaceOf(WEB), "stop-first");
  assertEquals(replaceOf({ ...WEB, replace: "overlap" }), undefined);
  assertEquals(replaceOf({ ports: [80], healthcheck: "true", replace: "overlap" }), undefined);
  for (const app of [{ ...WEB, singleton: true }, { tcp: { port: 15432 } }, WORKER]) {
    assertThrows(() => replaceOf({ ...app, replace: "overlap" }), TypeError, "app.replace");
  }
});
