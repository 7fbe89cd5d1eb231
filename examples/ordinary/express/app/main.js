// A service that reads items from PostgreSQL, and counts their views in Redis. By default, its drivers have no timeouts.
const express = require("express");
const Redis = require("ioredis");
const { Pool } = require("pg");

const timeout = Number(process.env.TIMEOUT_MILLISECONDS) || undefined;
const pool = new Pool({ connectionString: process.env.DATABASE_URL, query_timeout: timeout, connectionTimeoutMillis: timeout });
const redis = new Redis(process.env.REDIS_URL, { socketTimeout: timeout });
pool.on("error", (error) => console.error("idle client:", error.message));
redis.on("error", (error) => console.error("redis:", error.message));

const app = express();
app.get("/healthz", (_request, response) => response.json({}));
app.get("/items/:id", async (request, response) => {
  const views = await redis.incr("views");
  const { rows } = await pool.query("select $1::int as id, now()", [request.params.id]);
  response.json({ ...rows[0], views });
});
const server = app.listen(8080);
process.on("SIGTERM", () => server.close(() => process.exit(0)));
