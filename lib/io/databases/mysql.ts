import mysql from "npm:mysql2@3.27.0/promise";
import { CONNECT_MS, type DriverConnection } from "./driver.ts";

/** Opens a connection to MySQL or MariaDB. */
export async function connect(uri: string, onClosed: () => void): Promise<DriverConnection> {
  const connection = await mysql.createConnection({
    uri,
    connectTimeout: CONNECT_MS,
    supportBigNumbers: true,
    maxPreparedStatements: 64,
    trace: false,
  });
  connection.on("error", onClosed);
  connection.on("end", onClosed);
  return {
    async query(text, parameters = []) {
      const [result] = parameters.length > 0
        ? await connection.execute(text, parameters as never[])
        : await connection.query(text);
      return Array.isArray(result)
        ? { rows: result as never[], rowCount: result.length }
        : { rows: [], rowCount: result.affectedRows };
    },
    close: () => Promise.resolve(connection.destroy()),
  };
}
