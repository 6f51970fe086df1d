/** Moves a Django project whose extensions need a superuser. */
import { assertEquals, assertMatch } from "@std/assert";
import { ADMIN } from "../real_apps/application.ts";
import { Browser } from "../real_apps/browser.ts";
import { typeOn } from "../support/host_nodes.ts";
import type { IsolatedHost } from "../support/isolated_host.ts";
import { DEBIAN_POSTGRES, dumpAfter, projectOn } from "./source.ts";

const MANAGE = "python3 manage.py";
const SERVICES = {
  name: "atlas",
  secrets: ["DATABASE_URL"],
  uses: ["db/postgres"],
  migrate: `${MANAGE} migrate`,
  programs: {
    web: {
      command: "python3 -m gunicorn --bind 127.0.0.1:$PORT atlas.wsgi",
      http: { port: 8000, health: "/admin/login/" },
    },
  },
};
const SETTINGS = `
import dj_database_url
ALLOWED_HOSTS = ["*"]
DATABASES = {"default": dj_database_url.config(engine="django.contrib.gis.db.backends.postgis")}
INSTALLED_APPS += ["django.contrib.gis", "django.contrib.postgres", "atlas"]
`;
const MODELS = `from django.contrib.gis.db import models
from django.contrib.postgres.indexes import GinIndex

class Place(models.Model):
    class Meta:
        indexes = [GinIndex(name="similar_names", fields=["name"], opclasses=["gin_trgm_ops"])]

    name = models.TextField()
    point = models.PointField()
`;
const URLS = `from atlas.models import Place
from django.contrib import admin
from django.contrib.gis.db.models.functions import Distance
from django.http import JsonResponse
from django.urls import path

def visit(request, name):
    here = Place.objects.create(name="Greenwich", point="POINT(0 51.48)")
    places = Place.objects.annotate(distance=Distance("point", here.point))
    found = places.get(name__trigram_similar=name)
    return JsonResponse({"id": here.id, "name": found.name, "km": round(found.distance.km)})

urlpatterns = [path("admin/", admin.site.urls), path("visit/<name>", visit)]
`;
// pg_dump includes the rows that a user has added to PostGIS's own table spatial_ref_sys.
const ROWS =
  `INSERT INTO atlas_place (name, point) VALUES ('Edinburgh', 'SRID=4326;POINT(-3.19 55.95)');
INSERT INTO spatial_ref_sys (srid, proj4text) VALUES (990001, '+proj=merc +datum=WGS84');
CREATE TABLE stations AS SELECT 55.95::float8 AS latitude, -3.19::float8 AS longitude;
CREATE INDEX ON stations USING gist (ll_to_earth(latitude, longitude));
`;
const CHECK = `SELECT ST_SRID(ST_Transform(point, 990001)) FROM atlas_place, stations
WHERE earth_box(ll_to_earth(ST_Y(point), ST_X(point)), 100) @> ll_to_earth(latitude, longitude)`;

/** The import asks for the extensions. The site then runs, and so does a query in its copy. */
export async function moveDjango(laptop: IsolatedHost, host: IsolatedHost): Promise<void> {
  const project = projectOn(laptop, "atlas", {
    "services.json": JSON.stringify(SERVICES),
    "rows.sql": ROWS,
    "check.sql": CHECK,
  });
  await project.type("django-admin startproject atlas .");
  laptop.write("atlas/atlas", { "models.py": MODELS, "urls.py": URLS });
  Deno.writeTextFileSync(`${project.directory}/atlas/settings.py`, SETTINGS, { append: true });
  // The last migration is left for the deploy, whose role must own the table in order to alter it.
  const dump = await dumpAfter(
    project,
    DEBIAN_POSTGRES,
    `psql $DATABASE_URL -c 'CREATE EXTENSION pg_trgm; CREATE EXTENSION earthdistance CASCADE'
    ${MANAGE} makemigrations atlas
    ${MANAGE} migrate
    export DJANGO_SUPERUSER_PASSWORD=${ADMIN.password}
    ${MANAGE} createsuperuser --noinput --username ${ADMIN.name} --email ${ADMIN.email}
    psql $DATABASE_URL --set ON_ERROR_STOP=1 -f rows.sql
    echo '    visits = models.IntegerField(default=0)' >> atlas/models.py
    ${MANAGE} makemigrations atlas`,
  );

  const load = `muster postgres import db atlas ${dump} --yes`;
  await project.type("muster postgres link db atlas");
  assertMatch(await typeOn(laptop, load, 1), /muster postgres link db atlas --extension/);
  console.log(
    await project.type(`muster postgres link db atlas --extension postgis,earthdistance
    ${load}`),
  );
  await project.type("muster deploy .");
  const browser = new Browser("http://atlas.example.com:8000", host.address);
  await browser.submit("/admin/login/", { username: ADMIN.name, password: ADMIN.password });
  await browser.send("/admin/auth/user/");
  const visit = JSON.parse(`${await browser.send("/visit/Edinburg")}`);
  assertEquals(visit, { id: 2, name: "Edinburgh", km: 539 });

  await project.type(`muster postgres link db atlas-staging
    muster postgres copy db atlas atlas-staging --yes`);
  for (const app of ["atlas", "atlas-staging"]) {
    assertEquals(
      await project.type(`muster postgres shell db ${app} -- -XAt < check.sql`),
      "990001",
    );
  }
}
