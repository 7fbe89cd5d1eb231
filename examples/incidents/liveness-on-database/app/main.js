// A service whose /health checks the database, while /healthz only shows that the process responds.
const http = require("node:http");
const { Pool } = require("pg");

const pool = new Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 2000, query_timeout: 2000 });
pool.on("error", (error) => console.warn(`idle connection: ${error.message}`));

const server = http.createServer(async (request, response) => {
  if (request.url === "/healthz") return response.end("ok");
  const item = /^\/items\/(\d+)$/.exec(request.url);
  if (!item && request.url !== "/health") return response.writeHead(404).end();
  try {
    const { rows } = await pool.query("select $1::text as id", [item?.[1] ?? "0"]);
    response.end(JSON.stringify(rows[0]));
  } catch {
    response.writeHead(503).end();
  }
});
server.listen(8080);
process.on("SIGTERM", () => server.close(() => process.exit(0)));
