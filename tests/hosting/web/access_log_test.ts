import { assert, assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { FRAME_BYTES } from "../../../lib/base/core/mod.ts";
import { LOG_FIELD_CHARACTERS, LOG_LINES_PER_REPORT } from "../../../lib/hosting/web/limits.ts";
import { LogMasker } from "../../../lib/hosting/web/log_masking.ts";
import { AccessLog } from "../../../lib/hosting/web/proxy/traffic.ts";

Deno.test("full access logs fit in one report, or the node would kill the proxy", () => {
  const long = "\\".repeat(LOG_FIELD_CHARACTERS);
  const logs = Array.from({ length: 3 }, () => new AccessLog());
  for (const log of logs) {
    for (let count = 0; count < LOG_LINES_PER_REPORT; count++) {
      log.add(() => ({ a: long, b: long }));
    }
  }
  const taken = logs.map((log) => log.take(logs.length));
  assert(JSON.stringify(taken).length < FRAME_BYTES);
  for (const lines of taken) {
    assertEquals(lines.pop(), `dropped=${LOG_LINES_PER_REPORT - lines.length}`);
  }
});

Deno.test("a secret is masked however the client has encoded it", () => {
  const secret = 'k3y/+ "é"=end';
  const masker = new LogMasker([secret, "other-secret"]);
  const logged = (path: string) => {
    const log = new AccessLog();
    // The HTTP parser reads bytes as Latin-1.
    log.add(() => ({ path: Buffer.from(path).toString("latin1"), status: 200 }));
    return masker.mask(log.take(1)[0] as string);
  };
  const forms = [
    secret,
    encodeURI(secret),
    encodeURIComponent(secret),
    encodeURIComponent(secret).toLowerCase(),
    encodeURIComponent(encodeURIComponent(secret)),
    new URLSearchParams({ a: secret }).toString().slice(2),
    Buffer.from(secret).toString("hex").replace(/../g, "%$&"),
  ];
  for (const form of forms) {
    assertEquals(logged(`/?a=${form}&b=other-secret`), "path=/?a=***&b=*** status=200", form);
  }
  assertEquals(logged("/a%2fb%zz%ff?c=%20"), "path=/a%2fb%zz%ff?c=%20 status=200");
  assertEquals(logged("/%0a%20x?other%2Dsecret"), "path=/%0A%20x?*** status=200");
  const long = `/${"a".repeat(LOG_FIELD_CHARACTERS - 12)}?`;
  assertEquals(logged(`${long}b=other-secret`), `path=${long}*** status=200`);
});
