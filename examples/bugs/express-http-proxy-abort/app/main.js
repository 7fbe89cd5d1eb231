// A gateway in front of a report service. "node main.js upstream" is that service.
const express = require('express');
const proxy = require('express-http-proxy');
const { setTimeout: sleep } = require('node:timers/promises');

const app = express();
app.get('/healthz', (_, res) => res.send('ok'));

if (process.argv[2] === 'upstream') {
  const page = Buffer.from('2027-01-01,article,17,12.50,EUR\n'.repeat(1000));
  app.get('/reports/:id', async (_, res) => {
    res.type('csv');
    for (let i = 0; i < 4 && !res.destroyed; i++) {
      res.write(page);
      await sleep(40); // the next page comes from a database
    }
    res.end();
  });
} else {
  app.get('/reports/:id', proxy(process.env.UPSTREAM_URL));
}

const server = app.listen(process.env.PORT || 8080, process.env.HOST);
process.on('SIGTERM', () => server.close(() => process.exit(0)));
