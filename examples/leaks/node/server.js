// Serves HTTP on port 8080 with Express. The variable WORK selects what each request does in addition.
const express = require("express");

const products = Array.from({ length: 20 }, (_, id) => ({ id, name: `Product ${id}` }));
const visits = [];

/** Keeps 1 KB for each request. */
function recordVisit() {
  visits.push(new Array(128).fill(visits.length));
}

/**
 * Returns a function that creates a logger for each request. Up to release 4.2.0, the package `debug` kept all loggers.
 * @param {string} release
 */
function logWith(release) {
  const debug = require(`debug-${release}`);
  let requests = 0;
  return () => debug(`shop:request:${requests++}`)("started");
}

/** @type {Record<string, () => void>} */
const works = { none: () => {}, heap: recordVisit, "debug-4.2.0": logWith("4.2.0"), "debug-4.3.0": logWith("4.3.0") };
const work = works[process.env.WORK ?? "none"];

express()
  .get("/", (_request, response) => {
    work();
    response.json(products);
  })
  .listen(8080);
process.on("SIGTERM", () => process.exit(0));
