const http = require('node:http');
const { Pool } = require('pg');

const pool = new Pool({
  connectionString: process.env.DATABASE_URL ?? 'postgres://app@postgres:5432/postgres',
  connectionTimeoutMillis: 2000,
  query_timeout: 2000,
  // With 0, an idle connection stays open for good.
  idleTimeoutMillis: process.env.VARIANT === 'fixed' ? 180_000 : 0,
});
pool.on('error', (error) => console.warn(`idle connection: ${error.message}`));

const server = http.createServer(async (request, response) => {
  if (request.url === '/healthz') return response.end('ok');
  const [, id] = request.url.match(/^\/items\/(\d+)$/) ?? [];
  if (!id) return response.writeHead(404).end();
  try {
    const { rows } = await pool.query("SELECT $1::int AS id, 'Item' AS name", [id]);
    response.end(JSON.stringify(rows[0]));
  } catch (error) {
    console.warn(`request failed: ${error.message}`);
    response.writeHead(503).end();
  }
});
server.keepAliveTimeout = 75_000;
server.listen(process.env.PORT ?? 8080, process.env.HOST);
process.on('SIGTERM', () => server.close(() => process.exit(0)));
