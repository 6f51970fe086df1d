/**
 * The workload of `database_machines.ts`: a Django project that stores numbered rows in PostgreSQL,
 * and HTTP clients that check that no acknowledged row is lost.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import type { NoteSite } from "../compose/visitor.ts";
import type { Machine } from "./machine.ts";
import { until } from "./shell.ts";

export const DJANGO_PACKAGES = "python3-django,python3-dj-database-url,gunicorn";

const PORT = 8000;
const SETTINGS = `import dj_database_url
DATABASES = {"default": dj_database_url.config()}
DEBUG = False
ALLOWED_HOSTS = ["*"]`;
const URLS = `from django.contrib.auth.models import Group
from django.http import JsonResponse
from django.urls import path
from django.views.decorators.csrf import csrf_exempt

@csrf_exempt
def rows(request):
    if request.method == "POST":
        return JsonResponse({"id": Group.objects.create(name=request.body.decode()).id})
    return JsonResponse([group.name for group in Group.objects.all()], safe=False)

urlpatterns = [path("", rows)]`;
const SERVICES = {
  name: "ledger",
  uses: ["db/postgres"],
  secrets: ["DATABASE_URL"],
  migrate: "python3 manage.py migrate",
  programs: {
    web: {
      command: "gunicorn --bind 127.0.0.1:$PORT --threads 4 ledger.wsgi",
      http: { port: PORT, bind: "0.0.0.0" },
    },
  },
};
const PAUSE_MS = 300;
const WARM_UP_ROWS = 30;
const REQUEST_TIMEOUT_MS = 60_000;

/** Writes the project into /srv/ledger of a machine. */
export async function writeProject(machine: Machine): Promise<void> {
  await machine.run(`apt-get update; apt-get install -y --no-install-recommends python3-django
    cd /srv; django-admin startproject ledger; echo '${SETTINGS}' >> ledger/ledger/settings.py`);
  machine.write("/srv/ledger/ledger/urls.py", URLS);
  machine.write("/srv/ledger/services.json", JSON.stringify(SERVICES));
}

const LEDGER: NoteSite = {
  add: (server, body) => request(server, { method: "POST", body }),
  list: async (server) => JSON.parse(await request(server)),
};

/** Writes rows through Django or another site, and remembers those that it has acknowledged. */
export class Rows {
  readonly #site: NoteSite;
  readonly #acknowledged: string[] = [];
  #sent = 0;

  constructor(site: NoteSite = LEDGER) {
    this.#site = site;
  }

  /** Waits until each server stores another row. No acknowledged row may be missing then. */
  async verify(servers: readonly Machine[]): Promise<void> {
    for (const server of servers) {
      await until(() => this.#write(server));
      const expected = new Set(this.#acknowledged);
      const stored = new Set(await until(() => this.#site.list(server)));
      assertEquals([...expected.difference(stored)], [], "Acknowledged rows are lost");
    }
  }

  /**
   * Runs `action` while clients write to each server, then verifies the rows. Returns a summary.
   */
  async during(servers: readonly Machine[], action: () => Promise<unknown>): Promise<string> {
    let isWriting = true;
    let writtenAt = performance.now();
    let longestMs = 0;
    const recordWrite = (): void => {
      longestMs = Math.max(longestMs, performance.now() - writtenAt);
      writtenAt = performance.now();
    };
    const clients = servers.map(async (server) => {
      while (isWriting) {
        await this.#write(server).then(recordWrite, () => {});
        await delay(PAUSE_MS);
      }
    });
    try {
      const wanted = this.#acknowledged.length + WARM_UP_ROWS;
      await until(() => assert(this.#acknowledged.length >= wanted, "The clients cannot write"));
      await action();
      await this.verify(servers);
      recordWrite();
    } finally {
      isWriting = false;
      await Promise.all(clients);
    }
    const seconds = (longestMs / 1_000).toFixed(1);
    return `none of ${this.#acknowledged.length} rows is lost; writes paused for ${seconds} s`;
  }

  /**
   * A clone for verifying a throwaway cluster. This object will not expect the rows written there.
   */
  clone(): Rows {
    const copy = new Rows(this.#site);
    copy.#acknowledged.push(...this.#acknowledged);
    copy.#sent = this.#sent;
    return copy;
  }

  async #write(server: Machine): Promise<void> {
    const body = String(++this.#sent);
    await this.#site.add(server, body);
    this.#acknowledged.push(body);
  }
}

async function request({ name, address }: Machine, init: RequestInit = {}): Promise<string> {
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const response = await fetch(`http://${address}:${PORT}/`, { ...init, signal });
  const text = await response.text();
  assert(response.ok, `Status ${response.status} from ${name}: ${text}`);
  return text;
}
