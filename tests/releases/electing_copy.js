// A stand-in for Patroni, which `stored_copies_slow_test.ts` runs on each copy of a volume. It
// replicates nothing. A copy is the primary while the key `leader` in Muster's etcd-compatible
// store holds the copy's id.
const env = Deno.env.toObject();
const LEADER = btoa("leader");

async function post(path, body, token = "") {
  const request = { method: "POST", headers: { authorization: token }, body: JSON.stringify(body) };
  const response = await fetch(`http://${env.MUSTER_ETCD}${path}`, request);
  if (!response.ok) throw new Error(await response.text());
  return await response.json();
}

async function callStore(path, body) {
  const login = { name: env.MUSTER_APP, password: env.MUSTER_ETCD_PASSWORD };
  const { token } = await post("/v3/auth/authenticate", login);
  return await post(path, body, token);
}

function serve(port, handler) {
  const onError = (error) => Response.json({ ready: false, note: error.message }, { status: 503 });
  Deno.serve({ hostname: "127.0.0.1", port: Number(port), onError }, handler);
}

if (env.MUSTER_FIRST_COPY) {
  await callStore("/v3/kv/put", { key: LEADER, value: btoa(env.MUSTER_COPY_ID) });
}
Deno.writeTextFileSync("data/rows", "", { append: true });

// Muster polls this port to find the primary, which alone answers with status 200.
serve(env.API_PORT, async () => {
  const { kvs } = await callStore("/v3/kv/range", { key: LEADER });
  return Response.json({}, { status: atob(kvs[0].value) === env.MUSTER_COPY_ID ? 200 : 503 });
});
// The test uses this port: `/` describes this copy, and other paths are forwarded to the store.
serve(env.PORT, async (request) => {
  const { pathname } = new URL(request.url);
  if (pathname !== "/") return Response.json(await callStore(pathname, await request.json()));
  const rows = Deno.readTextFileSync("data/rows");
  return Response.json({ id: env.MUSTER_COPY_ID, generation: env.MUSTER_GENERATION, rows });
});
