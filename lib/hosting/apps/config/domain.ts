/**
 * Expands `http.domain` in `services.json`, the shorthand for a public HTTPS site, into `port`,
 * `bind`, `hosts`, `tls` and `forward`. That happens as the file is read, so members and stored
 * releases see only the expanded fields. The `forward` that `standby` implies is added likewise.
 */
import { isLoopback, isWildcard } from "../../../base/core/mod.ts";
import { isCertifiable, type ProgramEntry } from "../../workers/configuration/mod.ts";
import type { HttpOptions } from "../../workers/mod.ts";

type Programs = Readonly<Record<string, ProgramEntry>>;

/**
 * Replaces each `domain` with the fields that it stands for.
 *
 * @throws {TypeError} if a field beside it contradicts it.
 */
export function withDomainsExpanded(programs: Programs): Programs {
  const entries = Object.entries(programs).map(([name, program]) => {
    if (program.http?.domain === undefined) return [name, program];
    const { domain, ...given } = program.http;
    return [name, { ...program, http: expanded([domain].flat(), given, `programs.${name}.http`) }];
  });
  return Object.fromEntries(entries);
}

function expanded(hosts: string[], given: Partial<HttpOptions>, place: string): HttpOptions {
  const { port = 443, tls = "auto" } = given;
  const wrong = (why: string) => new TypeError(`${place}.domain ${why}`);
  if (given.hosts !== undefined) throw wrong('takes the place of "hosts": remove one of them');
  if (port === 80) throw wrong('serves HTTPS: remove "port": 80, or for plain HTTP use "hosts"');
  const uncertifiable = hosts.find((host) => !isCertifiable(host));
  if (tls === "auto" && uncertifiable !== undefined) {
    throw wrong(
      `has ${uncertifiable}, but automatic certificates need a name like shop.example.com: give ` +
        'your own in "tls", or for plain HTTP use "hosts" and "port"',
    );
  }
  return { port, bind: "0.0.0.0", hosts, tls, forward: isOnEveryMember(tls), ...given };
}

/**
 * Makes `forward` the default of each site that any member could serve. Without it, the site's
 * address would change whenever the application moves to its standby, the member with a copy of its
 * volumes.
 */
export function withForwarding(programs: Programs): Programs {
  const entries = Object.entries(programs).map(([name, program]) => {
    if (program.http === undefined || !canForward(program.http)) return [name, program];
    return [name, { ...program, http: { forward: true, ...program.http } }];
  });
  return Object.fromEntries(entries);
}

/** Whether every member could serve a site on the same port. */
export function canForward({ port, bind, tls }: Partial<HttpOptions>): boolean {
  const bindsAnywhere = bind === undefined || isWildcard(bind) || isLoopback(bind);
  return port !== 0 && bindsAnywhere && (tls === undefined || isOnEveryMember(tls));
}

/**
 * With `forward`, members that do not run the program accept its requests too. They can get an
 * automatic certificate or one from a secret, but would lack one that is given as files.
 */
function isOnEveryMember(tls: NonNullable<HttpOptions["tls"]>): boolean {
  return tls === "auto" || "certSecret" in tls;
}
