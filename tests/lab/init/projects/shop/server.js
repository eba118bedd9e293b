// Lists the tables of its database. Like most small servers, it has no signal handler.
import express from "express";
import pg from "pg";

if (!process.env.SESSION_SECRET) {
  throw new Error("SESSION_SECRET is not set");
}
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const app = express();
app.get("/", async (_request, response) => {
  const { rows } = await pool.query("SELECT tablename FROM pg_tables WHERE schemaname = 'public'");
  response.json({ tables: rows.map((row) => row.tablename) });
});
app.listen(process.env.PORT);
