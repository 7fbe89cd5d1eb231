# Scripts for `cargo xtask bench fidelity`. The fields are those of `Case` in mod.rs.
prelude: |
  import http from 'k6/http';
  import exec from 'k6/execution';
  import { check, sleep } from 'k6';
  import { Counter, Gauge, Rate, Trend } from 'k6/metrics';
  const get = (path, params) => http.get(`http://${__ENV.HOST}${path}`, params);
  const iteration = () => exec.scenario.iterationInTest;
cases:
  # Executors
  - name: shared-iterations
    requests: {/: 30}
    script: |
      export const options = { vus: 3, iterations: 30, thresholds: { http_reqs: ['count==30'] } };
      export default () => { get('/'); };
  - name: per-vu-iterations
    warning: exec.vu.idInTest
    requests: {/: 12}
    script: |
      export const options = { scenarios: { all: { executor: 'per-vu-iterations', vus: 4, iterations: 3 } } };
      export default () => { get(`/?user=${__VU}`); };
  - name: constant-vus-too-slow
    fails: true
    message: rate>1000
    script: |
      export const options = { vus: 3, duration: '2s', thresholds: { http_reqs: ['rate>1000'] } };
      export default () => { get('/'); sleep(0.1); };
  - name: ramping-vus
    script: |
      export const options = { stages: [{ duration: '1s', target: 6 }, { duration: '1s', target: 6 }], thresholds: { http_reqs: ['rate>2'] } };
      export default () => { get('/'); sleep(0.1); };
  - name: constant-arrival-rate
    script: |
      export const options = { scenarios: { all: { executor: 'constant-arrival-rate', rate: 30, duration: '2s', preAllocatedVUs: 30 } } };
      export default () => { get('/'); };
  - name: ramping-arrival-rate-with-errors
    fails: true
    message: http_req_failed
    script: |
      const all = { executor: 'ramping-arrival-rate', preAllocatedVUs: 30, stages: [{ duration: '2s', target: 60 }] };
      export const options = { scenarios: { all }, thresholds: { http_req_failed: ['rate<0.1'] } };
      export default () => { get(iteration() % 4 == 3 ? '/missing' : '/'); };
  - name: dropped-iterations
    redder: dropped_iterations
    message: minShare
    script: |
      export const options = { scenarios: { all: { executor: 'constant-arrival-rate', rate: 30, duration: '2s', preAllocatedVUs: 3 } } };
      export default () => { get('/'); sleep(1); };

  # Places from which options come
  - name: thresholds-in-config-file
    quick: true
    fails: true
    message: http_req_failed
    args: [--config, k6.json]
    files: {k6.json: '{"vus": 3, "iterations": 6, "thresholds": {"http_req_failed": ["rate<0.1"]}}'}
    script: |
      export default () => { get('/'); get('/'); get('/missing'); };
  - name: threshold-from-argument
    fails: true
    message: count<5
    args: [-e, LIMIT=5, --vus, "3", --iterations=9]
    script: |
      export const options = { thresholds: { http_reqs: [`count<${__ENV.LIMIT}`] } };
      export default () => { get('/'); };
  - name: threshold-from-variable
    fails: true
    message: count<5
    env: {LIMIT: "5"}
    script: |
      export const options = { vus: 3, iterations: 9, thresholds: { http_reqs: [`count<${__ENV.LIMIT || 100}`] } };
      export default () => { get('/'); };
  - name: options-in-variables
    requests: {/: 9}
    env: {K6_VUS: "3", K6_ITERATIONS: "9", K6_OUT: csv=samples.csv}
    writes: samples.csv
    script: |
      export default () => { get('/'); };
  - name: thresholds-turned-off
    args: [--no-thresholds, -o, csv=samples.csv]
    writes: samples.csv
    script: |
      export const options = { vus: 3, iterations: 3, thresholds: { http_reqs: ['count==0'] } };
      export default () => { get('/'); };
  - name: few-system-tags
    quick: true
    redder: A load without a check
    message: HTTP404
    script: |
      export const options = { vus: 3, iterations: 6, systemTags: ['method', 'name'] };
      export default () => { get('/'); get('/missing'); get('/missing'); };
  - name: exceptions-with-raw-log
    redder: Exceptions
    message: cart is empty
    maxFailureRate: 0%
    args: [--log-format=raw, --log-output=none]
    script: |
      export const options = { vus: 3, iterations: 3 };
      export default async () => { get('/'); throw new Error('cart is empty'); };
  - name: unknown-argument
    fails: true
    message: unknown flag
    args: [--vu=3]
    script: |
      export default () => { get('/'); };

  # Ways to fail
  - name: syntax-error
    fails: true
    message: Unexpected end
    script: export default () => {
  - name: setup-throws
    fails: true
    message: no token
    script: |
      export function setup() { throw new Error('no token'); }
      export default () => { get('/'); };
  - name: aborts-after-clean-end
    redder: A script that ends
    seconds: 20
    message: data is corrupt
    script: |
      export const options = { vus: 3, iterations: 3 };
      export default () => { if (Number(get('/count').body) > 6) exec.test.abort('data is corrupt'); };
  - name: teardown-throws
    fails: true
    message: orders are lost
    script: |
      export const options = { vus: 3, iterations: 3 };
      export default () => { get('/'); };
      export function teardown() { throw new Error('orders are lost'); }
  - name: teardown-throws-after-stop
    quick: true
    fails: true
    seconds: 1
    message: orders are lost
    script: |
      export const options = { vus: 3, duration: '4s' };
      export default () => { get('/'); sleep(0.2); };
      export function teardown() { throw new Error('orders are lost'); }
  - name: marked-as-failed-before-stop
    quick: true
    fails: true
    seconds: 1
    message: wrong balance
    script: |
      export const options = { vus: 3, duration: '4s' };
      export default () => { get('/'); if (__ITER == 0) exec.test.fail('wrong balance'); sleep(0.2); };
  - name: stopped-without-failure
    seconds: 1
    script: |
      export const options = { vus: 3, duration: '4s' };
      export default () => { get('/'); console.error('only a log line'); sleep(0.2); };
      export function teardown() { get('/'); }
  - name: aborts
    fails: true
    message: data is corrupt
    script: |
      export const options = { vus: 3, iterations: 9 };
      export default () => { get('/'); if (iteration() == 4) exec.test.abort('data is corrupt'); sleep(0.1); };
  - name: failed-checks-without-threshold
    script: |
      export const options = { vus: 3, iterations: 3 };
      export default () => { check(get('/'), { created: (it) => it.status == 201 }); };
  - name: failed-checks
    fails: true
    message: checks
    script: |
      export const options = { vus: 3, iterations: 3, thresholds: { checks: ['rate==1'] } };
      export default () => { check(get('/'), { created: (it) => it.status == 201 }); };

  # Thresholds
  - name: misspelled-metric
    fails: true
    message: http_reqs_failed
    script: |
      export const options = { thresholds: { http_reqs_failed: ['rate<0.01'] } };
      export default () => { get('/'); };
  - name: ordinary-thresholds
    quick: true
    script: |
      const [size, items, thresholds] = [new Gauge('size'), new Trend('items'), { size: ['value<1000'], items: ['med<=5', 'min>-4'] }];
      thresholds['http_req_duration{status:500}'] = ['max>=0'];
      thresholds['checks{kind:rare}'] = ['rate>0.9'];
      for (let name = 0; name < 60; name++) thresholds[`http_req_duration{name:${name}}`] = ['p(95)<50000', 'p(99)<90000', 'avg<90000'];
      export const options = { vus: 3, iterations: 5, thresholds };
      export default () => { size.add(get('/', { tags: { name: iteration() } }).body.length); items.add([-3, 4, 5, 6, 7][iteration()]); };
  - name: percentile-just-missed
    fails: true
    message: p(90)<1001
    script: |
      const items = new Trend('items');
      export const options = { vus: 3, iterations: 6, thresholds: { items: ['p(90)<1001'] } };
      export default () => { get('/'); items.add(iteration() == 5 ? 1002 : 1000); };
  - name: rate-of-quiet-script
    fails: true
    message: rate>5
    script: |
      export const options = { vus: 3, iterations: 3, thresholds: { iterations: ['rate>5'] } };
      export default () => { sleep(2); };
  - name: gauge-too-high
    fails: true
    message: value<10
    script: |
      const depth = new Gauge('depth');
      export const options = { vus: 3, iterations: 3, thresholds: { depth: ['value<10'] } };
      export default () => { get('/'); depth.add(1); depth.add(20); };
  - name: counter-without-samples
    fails: true
    message: count>0
    script: |
      const orders = new Counter('orders');
      export const options = { vus: 3, iterations: 3, thresholds: { orders: ['count>0'] } };
      export default () => { get('/'); };
  - name: own-rate-without-samples
    redder: A rate without samples
    message: no samples
    script: |
      const paid = new Rate('paid');
      export const options = { vus: 3, iterations: 3, thresholds: { paid: ['rate>0.9'] } };
      export default () => { get('/'); };
  - name: abort-on-fail
    fails: true
    message: abortOnFail
    script: |
      export const options = { vus: 3, iterations: 120, thresholds: { http_req_failed: [{ threshold: 'rate<0.3', abortOnFail: true }] } };
      export default () => { get(__ITER > 0 && __ITER < 10 ? '/missing' : '/'); sleep(0.2); };
  - name: abort-on-fail-after-delay
    script: |
      const threshold = { threshold: 'rate<0.3', abortOnFail: true, delayAbortEval: '1m' };
      export const options = { vus: 3, iterations: 75, thresholds: { http_req_failed: [threshold] } };
      export default () => { get(__ITER > 0 && __ITER < 6 ? '/missing' : '/'); sleep(0.2); };

  # Other protocols, and servers that hang
  - name: without-requests
    quick: true
    message: 0 of 6 iterations failed
    script: |
      export const options = { vus: 3, iterations: 6, thresholds: { checks: ['rate==1'] } };
      export default () => { check(2, { even: (it) => it % 2 == 0 }); };
  - name: most-iterations-throw
    redder: A load without a check
    message: 6 of 9 iterations failed
    script: |
      export const options = { vus: 3, iterations: 9 };
      export default () => { if (iteration() >= 3) throw new Error('no broker'); };
  - name: websocket
    message: 0 of 6 requests failed
    script: |
      import ws from 'k6/ws';
      export const options = { vus: 3, iterations: 6 };
      export default () => { ws.connect(`ws://${__ENV.HOST}/chat`, (socket) => socket.on('open', () => socket.close())); };
  - name: websocket-refused
    quick: true
    redder: A load without a check
    message: 6 of 9 requests failed (6 ConnectionRefused)
    script: |
      import { WebSocket } from 'k6/experimental/websockets';
      export const options = { vus: 3, iterations: 9 };
      export default () => {
        // Port 0 never has a listener.
        const socket = new WebSocket(iteration() < 3 ? `ws://${__ENV.HOST}/chat` : 'ws://127.0.0.1:0/');
        socket.onopen = () => socket.close();
        socket.onerror = () => {};
      };
  - name: grpc-unavailable
    fails: true
    message: GRPC14 Unavailable
    files: {shop.proto: 'syntax = "proto3"; message Empty {} service Shop { rpc Get(Empty) returns (Empty); rpc Broken(Empty) returns (Empty); }'}
    script: |
      import grpc from 'k6/net/grpc';
      const client = new grpc.Client();
      client.load([], 'shop.proto');
      export const options = { vus: 3, iterations: 3, thresholds: { checks: ['rate==1'] } };
      export default () => {
        client.connect(__ENV.HOST, { plaintext: true });
        ['Get', 'Broken'].forEach((method) => check(client.invoke(`Shop/${method}`, {}), { ok: (it) => it.status === grpc.StatusOK }));
        client.close();
      };
  - name: server-hangs-for-k6
    redder: No response
    message: no response for
    script: |
      export const options = { scenarios: { all: { executor: 'constant-vus', vus: 3, duration: '13s', gracefulStop: '0s' } } };
      export default () => { get(__ITER < 3 ? '/' : '/hang'); };
  - name: long-pause
    script: |
      export const options = { vus: 3, iterations: 3 };
      export default () => { get('/'); sleep(13); };
  - name: many-urls
    message: give such requests the tag name
    script: |
      export const options = { vus: 3, iterations: 1800 };
      export default () => { get(`/?item=${iteration()}`); };
