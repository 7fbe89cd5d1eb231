// A shop whose image names its release in the variable RELEASE.
const http = require("node:http");

const priceRounds = process.env.RELEASE === "slower" ? 620_000 : 100_000;

function renderPage(seed) {
  for (let round = 0; round < 300_000; round++) {
    seed ^= seed << 13;
    seed ^= seed >>> 17;
    seed ^= seed << 5;
  }
  return seed;
}

function computePrice(seed) {
  for (let round = 0; round < priceRounds; round++) {
    seed ^= seed << 13;
    seed ^= seed >>> 17;
    seed ^= seed << 5;
  }
  return seed;
}

http
  .createServer((request, response) => {
    response.end(request.url === "/healthz" ? "ok\n" : `${renderPage(computePrice(request.url.length))}\n`);
  })
  .listen(8080);

process.on("SIGTERM", () => process.exit(0));
