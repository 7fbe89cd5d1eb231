// A server behind an Ingress. Node.js closes idle connections after 5 seconds by default.
const http = require("node:http");

const server = http.createServer((request, response) => {
  if (request.url === "/healthz") return response.end("ok");
  const item = /^\/items\/(\d+)$/.exec(request.url);
  if (!item) return response.writeHead(404).end();
  response.setHeader("content-type", "application/json");
  response.end(JSON.stringify({ id: item[1], name: `Item ${item[1]}` }));
});
if (process.env.VARIANT === "fixed") server.keepAliveTimeout = 620_000;
server.listen(8080);
process.on("SIGTERM", () => server.close(() => process.exit(0)));
