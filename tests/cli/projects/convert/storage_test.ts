import { bind, local, testRows, volume } from "./examples.ts";

const WITH_FILES = { data: { kind: "directory", files: { "a.txt": "a" } } } as const;
const MISSING_SIBLING = { kind: "absent", isSibling: true } as const;
const BOUND = { web: { volumes: [bind("data", "/data")] } };
const PGDATA = "/var/lib/postgresql/data";
const MEDIA = { volumes: [volume("media", "/media")] };

testRows([
  {
    name: "each kind of volume has a fixed name",
    services: {
      web: { volumes: [volume("My.Files", "/a/"), bind("data", "/b"), volume("", "/c/d")] },
    },
    images: { web: { volumes: ["/a/inner", "/e"] } },
    fields: {
      "shop-web.volumes": {
        "my-files": { path: "/a" },
        "dir-data": { path: "/b" },
        "at-c-d": { path: "/c/d" },
        "at-e": { path: "/e" },
      },
      "web.replicas": undefined,
    },
  },
  {
    name: "a directory with files is a read-only mount, which covers a VOLUME",
    services: BOUND,
    paths: WITH_FILES,
    images: { web: { volumes: ["/data"] } },
    fields: { "web.mounts": { "/data": "data" }, "shop-web.volumes": undefined },
    noted: /x-muster: \{web: \{volumes: \[\.\/data\]/,
  },
  {
    name: "x-muster makes a directory a seeded volume",
    services: BOUND,
    paths: WITH_FILES,
    options: { web: { volumes: ["./data/"] } },
    fields: { "shop-web.volumes.dir-data": { path: "/data", seed: "data" } },
  },
  {
    name: "a directory that is a volume in the cluster stays one",
    services: BOUND,
    paths: WITH_FILES,
    existingVolumes: [{ application: "shop-web", name: "dir-data" }],
    fields: { "shop-web.volumes.dir-data": { path: "/data" }, "web.mounts": undefined },
  },
  {
    name: "a database's files are not uploaded",
    services: BOUND,
    paths: { data: { kind: "directory", files: { "pg/PG_VERSION": "17" } } },
    refused: /database's files.*\{\.\/data: \{seed: false\}\}/,
  },
  {
    name: "without a seed, even an unreadable directory becomes a volume",
    services: BOUND,
    paths: { data: { kind: "unreadable" } },
    options: { web: { volumes: { "./data": { seed: false, name: "old" } } } },
    fields: { "shop-web.volumes": { old: { path: "/data" } } },
  },
  {
    name: "an empty read-only directory is not mounted",
    services: { web: { volumes: [bind("data", "/data", { read_only: true })] } },
    fields: { "shop-web.volumes": undefined },
    noted: /^.*so it is not mounted$/,
  },
  {
    name: "a missing file does not become a volume",
    services: { web: { volumes: [bind("data", "/etc/app.conf")] } },
    refused: /does not exist/,
  },
  {
    name: "the host's paths are refused, except for its time zone",
    services: {
      web: {
        volumes: ["/run/docker.sock", "/mnt/a", "/etc/localtime"].map((path) => bind(path, path)),
      },
    },
    refused: /^.*Docker's socket.*\n.*\/mnt\/a is outside the project.*$/,
  },
  {
    name: "the host's resolv.conf needs no mount",
    services: { web: { volumes: [bind("/etc/resolv.conf", "/etc/resolv.conf")] } },
    noted: /^Ignored/,
  },
  {
    name: "a missing directory beside the project is a volume, unless it is only read",
    services: {
      web: { volumes: [bind("../a", "/a"), bind("../b", "/b", { read_only: true })] },
    },
    paths: { "../a": MISSING_SIBLING, "../b": MISSING_SIBLING },
    fields: { "shop-web.volumes": { "dir-a": { path: "/a" } } },
    noted: /\.\.\/a does not exist/,
    refused: /^.*\.\.\/b is outside the project.*$/,
  },
  {
    name: "a service that reads a directory shares what another writes inside it",
    services: {
      proxy: { image: "nginx", volumes: [bind("data", "/www", { read_only: true })] },
      web: { volumes: [bind("data/media", "/media")] },
    },
    paths: { "data/media": { kind: "absent" } },
    refused: /shares .*media with proxy/,
  },
  {
    name: "a mounted directory lacks what another service writes inside it",
    services: {
      proxy: { image: "nginx", volumes: [bind("data", "/www", { read_only: true })] },
      web: { volumes: [bind("data/media", "/media")] },
    },
    paths: { ...WITH_FILES, "data/media": { kind: "absent" } },
    noted: /proxy .*lacks what web writes to \.\/data\/media/,
  },
  {
    name: "a directory with files hides a part of the volume around it",
    services: { web: { volumes: [volume("outer", "/a"), bind("data", "/a/b")] } },
    paths: WITH_FILES,
    noted: /hides whatever the volume outer has at \/a\/b/,
  },
  {
    name: "a volume that needs the image's files does not fold into a seeded one",
    services: { web: { volumes: [bind("data", "/app"), volume("", "/app/node_modules")] } },
    paths: WITH_FILES,
    options: { web: { volumes: ["./data"] } },
    refused: /node_modules .*lack the image's files/,
  },
  {
    name: "x-muster makes a directory of the host an empty volume",
    services: { web: { volumes: [bind("/mnt/a/", "/a")] } },
    options: { web: { volumes: ["/mnt/a/"] } },
    fields: { "shop-web.volumes": { "dir-mnt-a": { path: "/a" } } },
  },
  {
    name: "an external volume does not start empty unasked",
    services: { web: MEDIA },
    top: { volumes: { media: { external: true } } },
    refused: /media is external/,
  },
  {
    name: "tmpfs and ephemeral take the place of volumes",
    services: { web: { ...MEDIA, tmpfs: ["/run:size=1m"] } },
    options: { web: { ephemeral: ["/media"] } },
    images: { web: { volumes: ["/run"] } },
    fields: { "shop-web.volumes": undefined, "shop-web.ephemeral": ["/media", "/run"] },
  },
  {
    name: "a volume inside another folds into it",
    services: { web: { volumes: [volume("inner", "/a/b"), volume("outer", "/a")] } },
    fields: { "shop-web.volumes": { outer: { path: "/a" } } },
    noted: /inner becomes part/,
  },
  {
    name: "a volume does not fold into one that is not kept as well",
    services: { web: { volumes: [volume("inner", "/a/b"), volume("outer", "/a")] } },
    options: { web: { volumes: { outer: { perMember: true } } } },
    refused: /inner becomes part/,
  },
  {
    name: "an application keeps its name when a service joins it",
    services: { api: MEDIA, web: { ...MEDIA, image: "docker.io/library/app:latest" } },
    existingVolumes: [{ application: "shop-web", name: "media" }],
    fields: { "shop-api": undefined, "shop-web.names.api.program": "shop-web/api" },
  },
  {
    name: "volumes_from shares named volumes",
    services: { web: MEDIA, worker: { volumes_from: ["web"], depends_on: { web: {} } } },
    fields: { "shop-worker": undefined, "worker.after": ["web"] },
  },
  {
    name: "two images share a volume, each at its own path and without the other's volumes",
    services: {
      proxy: { image: "nginx", volumes: [{ ...volume("media", "/srv"), read_only: true }] },
      web: {
        volumes: [volume("media", "/media"), volume("logs", "/srv")],
        ports: [{ target: 80 }],
      },
      worker: { ...MEDIA, image: "docker.io/library/nginx" },
    },
    images: { proxy: { volumes: ["/cache"] }, web: { volumes: ["/cache"] } },
    fields: {
      "shop-proxy": undefined,
      "shop-web.image": "app",
      "shop-web.volumes": {
        "at-cache": { path: "/cache" },
        media: { path: "/media" },
        logs: { path: "/srv" },
        "proxy-at-cache": { path: "/cache" },
      },
      "web.image": undefined,
      "web.volumes": ["at-cache:/cache", "media:/media", "logs:/srv"],
      "proxy.image": "nginx",
      "proxy.volumes": ["proxy-at-cache:/cache", "media:/srv:ro"],
      "worker.image": "nginx",
    },
    noted: /^(?![^]*(despite|also shares))/,
  },
  {
    name: "a database that shares a volume is backed up in its own image",
    services: {
      db: { image: "postgres:17", volumes: [volume("rows", PGDATA), volume("media", "/dumps")] },
      web: { ...MEDIA, ports: [{ target: 80 }] },
    },
    options: { web: { volumes: { media: { backup: "dump" } } } },
    fields: {
      "shop-web.volumes.rows.backupProgram": "db",
      "shop-web.volumes.media": { path: "/media", backup: "dump", backupProgram: "web" },
    },
  },
  {
    name: "a volume inside another stays a volume if a second service mounts only that",
    services: {
      proxy: { image: "nginx", volumes: [volume("uploads", "/srv")] },
      web: { volumes: [volume("media", "/media"), volume("uploads", "/media/uploads")] },
    },
    fields: { "web.volumes": ["media:/media", "uploads:/media/uploads"] },
  },
  {
    name: "a volume cannot be part of two others",
    services: {
      proxy: { image: "nginx", volumes: [volume("pages", "/srv"), volume("uploads", "/srv/up")] },
      web: { volumes: [volume("media", "/media"), volume("uploads", "/media/uploads")] },
    },
    refused: /shares uploads with web, but inside different volumes/,
  },
  {
    name: "two builds of one application agree on their hidden arguments",
    services: {
      api: { ...MEDIA, build: { context: local("api"), args: { KEY: "a" } } },
      web: { ...MEDIA, build: { context: local("web"), args: { KEY: "b" } } },
    },
    variables: { api: { buildArgs: ["KEY"] }, web: { buildArgs: ["KEY"] } },
    refused: /must agree on KEY/,
  },
  {
    name: "two images can share a network file system",
    services: { proxy: { ...MEDIA, image: "nginx" }, web: MEDIA },
    options: {
      proxy: { volumes: { media: { source: "/mnt/a" } } },
      web: { volumes: { media: { source: "/mnt/a" } } },
    },
    fields: { "web.replicas": 1 },
  },
  {
    name: "one image may have a volume at two paths",
    services: { api: { volumes: [volume("media", "/files")] }, web: MEDIA },
    fields: { "api.volumes": ["media:/files"], "web.volumes": ["media:/media"] },
  },
  {
    name: "two databases never get one data directory",
    services: { a: { ...MEDIA, image: "redis" }, b: { ...MEDIA, image: "redis" } },
    images: { a: { volumes: ["/data"] }, b: { volumes: ["/data"] } },
    fields: {
      "a.volumes": ["at-data:/data", "media:/media"],
      "b.volumes": ["b-at-data:/data", "media:/media"],
    },
  },
  {
    name: "two volumes never get one name",
    services: { web: { volumes: [volume("a.b", "/a"), volume("a-b", "/b")] } },
    refused: /same name/,
  },
  {
    name: "a misspelled volume is refused",
    services: { web: MEDIA },
    options: { web: { volumes: ["medai"] } },
    refused: /did you mean "media"/,
  },
  {
    name: "a database without a backup command has a note",
    services: { db: { image: "mongo", volumes: [volume("db", "/data/db")] } },
    noted: /\{db: \{backup: COMMAND/,
  },
  {
    name: "secrets and inline configs are mounted secrets",
    services: {
      web: { secrets: [{ source: "pw" }, { source: "api-key" }], configs: [{ source: "c" }] },
    },
    top: {
      secrets: { pw: { file: local("pw") }, "api-key": { external: true } },
      configs: { c: { content: "x" } },
    },
    paths: { pw: { kind: "file", text: "hunter2\n" } },
    fields: {
      "web.mounts": {
        "/c": { secret: "FILE_C#" },
        "/run/secrets/pw": { secret: "FILE_PW#" },
        "/run/secrets/api-key": { secret: "API_KEY" },
      },
      "shop-web.stored": { "FILE_C#": "x", "FILE_PW#": "hunter2\n" },
    },
  },
  {
    name: "secrets cover their files in a mounted directory",
    services: { web: { volumes: [bind(".", "/app")] } },
    envFiles: ["vars"],
    paths: {
      ".": { kind: "directory", files: { ".env": "A=1", vars: "B=2", "compose.yaml": "x" } },
    },
    fields: {
      "web.mounts": {
        "/app": ".",
        "/app/.env": { secret: "FILE__ENV#" },
        "/app/vars": { secret: "FILE_VARS#" },
        "/app/compose.yaml": { secret: "FILE_COMPOSE_YAML#" },
      },
    },
  },
  {
    name: "an env_file that cannot be covered is not uploaded",
    services: BOUND,
    paths: WITH_FILES,
    envFiles: ["data/vars"],
    refused: /data\/vars has secrets/,
  },
]);
