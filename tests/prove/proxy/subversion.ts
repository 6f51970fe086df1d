/** Subversion pipelines its requests and uses WebDAV's methods. Apache serves it here. */
import { assertEquals } from "@std/assert";
import { Proxy } from "../../support/web/local_proxy.ts";
import { until } from "../support/host_nodes.ts";
import { WORKER_PORTS } from "./ports.ts";
import type { Check, Site } from "./site.ts";

const FILES = 500;
const MODULES = ["mpm_event", "authz_core", "dav", "dav_svn"];

export function subversion(): Check[] {
  return [{ name: "svn", run: commitAndCheckOut }];
}

async function commitAndCheckOut(site: Site): Promise<string> {
  await site.shell(`mkdir -p svn/files; svnadmin create svn/repository; cd svn
    for n in $(seq ${FILES}); do seq "$n" > "files/café $n"; done
    chown -R www-data repository; chmod a+x ..`);
  await Deno.writeTextFile(`${site.directory}/svn/httpd.conf`, configuration(site));
  const args = ["-DFOREGROUND", "-d", `${site.directory}/svn`, "-f", "httpd.conf"];
  await using _apache = new Deno.Command("/usr/sbin/apache2", { args }).spawn();
  const probe = `curl -sSf http://127.0.0.1:${WORKER_PORTS.web}/repository/`;
  await until("Apache is ready", () => site.shell(probe).then(() => true, () => false), 20);

  await using proxy = new Proxy();
  const url = `http://127.0.0.1:${await proxy.open([WORKER_PORTS.web])}/repository`;
  await site.shell(`cd svn; export LC_ALL=C.UTF-8 HOME="$PWD"
    svn import -q -m first files ${url}/trunk
    svn copy -q -m second ${url}/trunk ${url}/branch
    svn checkout -q ${url} copy
    diff -r files copy/trunk; diff -r files copy/branch`);
  const [, successes = 0, , , failures] = proxy.server.takeReport().traffic[0]?.statuses ?? [];
  assertEquals(failures, 0);
  return `${2 * FILES} files checked out, ${successes} requests`;
}

function configuration({ directory }: Site): string {
  const loads = MODULES.map((name) =>
    `LoadModule ${name}_module /usr/lib/apache2/modules/mod_${name}.so`
  );
  return `${loads.join("\n")}
    ServerName localhost
    Listen 127.0.0.1:${WORKER_PORTS.web}
    User www-data
    Group www-data
    PidFile httpd.pid
    ErrorLog error.log
    <Location /repository>
      DAV svn
      SVNPath ${directory}/svn/repository
    </Location>
  `;
}
