// A catalog that asks a price service. "node main.js upstream" is that service.
const express = require('express');
const { fetch } = require('undici');

const app = express();
app.get('/healthz', (_, res) => res.send('ok'));

if (process.argv[2] === 'upstream') {
  app.get('/prices/:id', (req, res) => res.json({ cents: 100 + (req.params.id % 900) }));
} else {
  app.get('/items/:id', async (req, res) => {
    const controller = new AbortController();
    const timer = setTimeout(() => controller.abort(), 2000);
    try {
      const answer = await fetch(`${process.env.UPSTREAM_URL}/prices/${Number(req.params.id)}`, { signal: controller.signal });
      res.json({ id: req.params.id, ...(await answer.json()) });
    } catch (error) {
      console.warn(`no price: ${error.name}`);
      res.sendStatus(503);
    } finally {
      clearTimeout(timer);
    }
  });
}

const server = app.listen(process.env.PORT || 8080, process.env.HOST);
process.on('SIGTERM', () => server.close(() => process.exit(0)));
