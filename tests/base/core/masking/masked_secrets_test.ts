import { assertEquals } from "@std/assert";
import fc from "fast-check";
import { Buffer } from "node:buffer";
import { maskedSecrets } from "../../../../lib/base/core/mod.ts";

const SETTINGS = {
  DB_HOST: "database",
  DB_PORT: "5432",
  POSTGRES_USER: "shop",
  POSTGRES_DB: "shop_production",
  KEYCLOAK_HOST: "keycloak",
  KEYCLOAK_DB: "keycloak",
  BASIC_AUTH_USER: "ada",
  PASSBOLT_HOST: "vault",
  DB_PASSWORD_FILE: "/run/secrets/db",
  ACCESS_TOKEN_TTL: "3600",
  AUTH_ENABLED: "true",
  NEXTAUTH_URL: "https://shop.example.com",
  REDIS_URL: "redis://cache:6379/0",
  ADMIN_EMAIL: "ada@example.com",
  APP_NAME: "My Shop",
  NODE_ENV: "production",
  LOG_LEVEL: "INFO",
  TZ: "Europe/Berlin",
  MAX_UPLOAD_SIZE: "512mb",
  MEDIA: "/srv/media",
  TENANT: "shop",
  UPLOAD_LOCATION: "./library",
};
const CREDENTIALS = {
  POSTGRES_PASSWORD: "postgres",
  SMTP_PASS: "summer",
  MYSQL_PWD: "summer",
  SECRET: "replace-me",
  SECRET_KEY_BASE: "abcdef",
  ADMIN_PIN: "1234",
  DB_PW: "abcd",
  DB_PSWD: "summer",
  DB_PASWORD: "summer",
  DB_KENNWORT: "sommer",
  PASSWORD_DB: "summer",
  CREDENTIALS_DB: "summer",
  PIN_USER: "1234",
  MYSQL_PASS_USER: "hunter2",
  SECRET_DATABASE: "correct horse battery",
  API_KEY_USER: "summer",
  LOGIN: "ada:123456",
  ORACLE: "scott/tiger@db:1521",
  NTFY_URL: "https://ntfy.example.com/our-topic",
  DATABASE_URL: "postgres://shop:summer@db/shop",
  DATABASE: "shop:1234@db/shop",
  REPOSITORY: "https://summer@example.com/shop",
  USERS: "ada:summer",
  ALERTS: "https://hooks.example.com/services/T0A1B2C3D/x9Kq2LmN8pQr",
  NOTIFY_WEBHOOK: "https://example.com/topic",
  API: "https://example.com/?sig=abc",
  CONNECTION: "Host=db;Password=summer",
  STRIPE: "sk_live_4eC39HqLyjWDarjtT1zdp7dc",
  ADMIN: "Summer2024!",
  ROOT: "summer",
  DOOR: "483920",
  COMMAND_2_0A1B2C3D: "redis-server --requirepass summer",
  CERTIFICATE: "first\nsecond",
};

function masked(secrets: Record<string, string>, image: object = {}): string[] {
  const isolation = { image: { stagedSecrets: () => Object.keys(secrets), ...image } } as never;
  return Object.keys(maskedSecrets({ secrets, isolation }));
}

Deno.test("of a project's values, only credentials are masked", () => {
  assertEquals(masked({ ...SETTINGS, ...CREDENTIALS }), Object.keys(CREDENTIALS));
});

Deno.test("a secret that an operator has set is masked, whatever it is", () => {
  assertEquals(masked(SETTINGS, { stagedSecrets: () => [] }), Object.keys(SETTINGS));
  assertEquals(maskedSecrets({ secrets: SETTINGS }), SETTINGS);
});

Deno.test("files and arguments are masked, except an argument that repeats a setting", () => {
  const secrets = { DB_USER: "shop", CHECK: "shop", ARGUMENT: "summer", FILE_USER: "shop" };
  const substitution = { names: ["CHECK", "ARGUMENT"], hidden: ["CHECK", "ARGUMENT", "FILE_USER"] };
  assertEquals(masked(secrets, { substitution }), ["ARGUMENT", "FILE_USER"]);
});

Deno.test("a random key is masked under any name", () => {
  const seed = fc.nat();
  const encoding = fc.constantFrom("hex", "base64", "base64url");
  const isMasked = async (n: number, form: "hex" | "base64" | "base64url") => {
    const bytes = await crypto.subtle.digest("SHA-256", Uint32Array.of(n));
    assertEquals(masked({ APP_NAME: Buffer.from(bytes, 0, 16).toString(form) }), ["APP_NAME"]);
  };
  return fc.assert(fc.asyncProperty(seed, encoding, isMasked), { seed: 1, numRuns: 500 });
});
