/** A multi-tenant schema on PostgreSQL, for handlers that change their role. */
import { assertEquals, assertMatch } from "@std/assert";
import type { DatabaseServer } from "../../support/database_server.ts";
import { failureOf } from "../../support/local_cluster.ts";

/** A deferred trigger records its role, and the rows that its search path and policy let it see. */
const SCHEMA = `create role tenant; grant tenant to app;
  create schema shop authorization app; grant usage on schema shop to tenant;
  set role app;
  create table shop.note (owner name default current_user, n int check (n >= 0));
  create table shop.audit (who name, seen int);
  grant all on shop.note, shop.audit to tenant;
  insert into shop.note values ('other', 0);
  alter table shop.note enable row level security;
  create policy own on shop.note using (owner = current_user);
  create function shop.record() returns trigger language plpgsql as $$ begin
    if new.n = 13 then raise 'the trigger refuses'; end if;
    insert into audit select current_user, count(*) from note;
    return null;
  end $$;
  create constraint trigger record after insert on shop.note initially deferred
    for each row execute function shop.record()`;

/** The URL of the superuser for the database of `app`. */
export function superuserUrl(server: DatabaseServer): string {
  return server.adminUrl.replace(/postgres$/, "app");
}

/** Creates the role `tenant`, which `app` may assume, and its tables. */
export async function addTenant(server: DatabaseServer): Promise<void> {
  await server.query(SCHEMA, superuserUrl(server));
}

/** Checks a handler, which `transact` makes run statements in one transaction. */
export async function checkTenant(
  server: DatabaseServer,
  transact: (statements: string[]) => Promise<unknown>,
  switches = ["set local role tenant", "set role tenant"],
): Promise<void> {
  for (const change of switches) {
    const write = (n: number) =>
      transact([change, "set local search_path = shop", `insert into note (n) values (${n})`]);
    await write(1);
    assertMatch((await failureOf(write(13))).message, /the trigger refuses/);
    await write(2);
    // A pooled connection does not keep the role.
    await transact(["do $$ begin assert current_user <> 'tenant'; end $$"]);
    await server.query("set lock_timeout = '25s'; lock table shop.audit");
    assertEquals(await server.query("select * from shop.audit order by seen"), [
      { who: "tenant", seen: 1 },
      { who: "tenant", seen: 2 },
    ]);
    await server.query("delete from shop.audit; delete from shop.note where n > 0");
  }
}

/** Checks that a vote needs no procedural language, with or without a change of role. */
export async function checkWithoutPlpgsql(
  server: DatabaseServer,
  transact: (statements: string[]) => Promise<unknown>,
): Promise<void> {
  const write = ["set local search_path = shop", "insert into note (n) values (1)"];
  await server.query("revoke usage on language plpgsql from public", superuserUrl(server));
  try {
    await transact(write);
    await transact(["set local role tenant", ...write]);
    await server.query("set lock_timeout = '25s'; lock table shop.audit");
    assertEquals(await server.query("select who from shop.audit order by who"), [
      { who: "app" },
      { who: "tenant" },
    ]);
  } finally {
    await server.query("grant usage on language plpgsql to public", superuserUrl(server));
    await server.query("delete from shop.audit; delete from shop.note where n > 0");
  }
}

/** Checks a superuser's switch to the nodes' user, which does not own the marker table. */
export async function checkNodesRole(
  server: DatabaseServer,
  transact: (statements: string[]) => Promise<unknown>,
): Promise<void> {
  const admin = (sql: string) =>
    server.query(`set lock_timeout = '25s'; ${sql}`, superuserUrl(server));
  await admin(`alter table muster_branches owner to postgres;
    grant select, insert, delete on muster_branches to app`);
  try {
    await transact(["set local role app"]);
  } finally {
    // A node cannot finish a superuser's branch, whose lock would block the next statement.
    for (
      const { gid } of await server.query("select gid from pg_prepared_xacts where owner <> 'app'")
    ) {
      await server.query(`rollback prepared '${gid}'`, superuserUrl(server));
    }
    await admin("alter table muster_branches owner to app");
  }
}
