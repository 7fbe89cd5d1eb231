# Locustfiles for `cargo xtask bench fidelity`. The fields are those of `Case` in mod.rs. Each has six users.
prelude: |
  import logging, os, gevent
  from locust import FastHttpUser, HttpUser, LoadTestShape, constant, events, task
  from locust.runners import WorkerRunner

  class Base(HttpUser):
      abstract, host, wait_time = True, "http://" + os.environ["HOST"], constant(0.3)

cases:
  - name: locust-healthy
    seconds: 2
    script: |
      class Visitor(FastHttpUser):
          host, wait_time = Base.host, constant(0.3)

          @task
          def browse(self):
              self.client.get("/")
  - name: locust-failed-request-without-check
    quick: true
    fails: true
    seconds: 2
    message: "code 1: "
    script: |
      class Visitor(Base):
          def on_start(self):
              self.client.get("/missing")

          @task
          def browse(self):
              self.client.get("/")
  - name: locust-failed-request-within-check
    fails: true
    seconds: 2
    maxFailureRate: 60%
    givesWay: true
    script: |
      class Visitor(Base):
          def on_start(self):
              self.client.post("/missing")

          @task
          def browse(self):
              self.client.get("/")
  - name: locust-errors-allowed-by-variable
    seconds: 2
    env: {LOCUST_EXIT_CODE_ON_ERROR: "0"}
    message: calls of POST /missing failed
    script: |
      class Visitor(Base):
          @task
          def browse(self):
              self.client.get("/"), self.client.get("/"), self.client.post("/missing")
  - name: locust-exit-code
    quick: true
    fails: true
    seconds: 2
    maxFailureRate: 1%
    message: "code 3: too slow"
    script: |
      class Visitor(Base):
          @task
          def browse(self):
              self.client.get("/")

      @events.quitting.add_listener
      def judge(environment, **_):
          if not isinstance(environment.runner, WorkerRunner):
              logging.error("too slow")
              environment.process_exit_code = 3
  - name: locust-gives-up
    fails: true
    seconds: 6
    maxFailureRate: 60%
    message: code 1
    script: |
      class Visitor(Base):
          @task
          def browse(self):
              self.client.get("/"), self.client.get("/missing")

      def watch(runner):
          while runner.stats.total.fail_ratio < 0.2:
              gevent.sleep(0.5)
          runner.quit()

      @events.init.add_listener
      def start(environment, **_):
          if not isinstance(environment.runner, WorkerRunner):
              gevent.spawn(watch, environment.runner)
  - name: locust-listener-throws
    fails: true
    seconds: 2
    maxFailureRate: 1%
    message: no test data
    script: |
      class Visitor(Base):
          @task
          def browse(self):
              self.client.get("/")

      @events.test_start.add_listener
      def prepare(**_):
          raise RuntimeError("no test data")
  - name: locust-task-throws
    fails: true
    seconds: 2
    message: cart is empty
    script: |
      class Visitor(Base):
          @task
          def browse(self):
              self.client.get("/")
              raise ValueError("cart is empty")
  - name: locust-missing-module
    fails: true
    seconds: 2
    message: No module named
    script: import shop_client
  - name: locust-rare-class-fails
    quick: true
    fails: true
    seconds: 2
    maxFailureRate: 1%
    message: HTTP404
    requests: {/admin: 1, /reader: 4, /buyer: 1}
    script: |
      class Reader(Base):
          weight, login, path = 4, "/reader", "/"

          def on_start(self):
              self.client.get(self.login)

          @task
          def browse(self):
              self.client.get(self.path)

      class Buyer(Reader):
          weight, login, path = 1, "/buyer", "/missing"

      class Administrator(Reader):
          fixed_count, login = 1, "/admin"
  - name: locust-tags-in-config-file
    seconds: 2
    files: {locust.conf: "exclude-tags = broken\n"}
    requests: {/missing: 0}
    script: |
      from locust import tag

      class Visitor(Base):
          @task
          def browse(self):
              self.client.get("/")

          @tag("broken")
          @task
          def buy(self):
              self.client.get("/missing")
  - name: locust-shared-shape
    locust: {shareShape: true}
    requests: {/login: 4}
    script: |
      class Visitor(Base):
          def on_start(self):
              self.client.get("/login")

          @task
          def browse(self):
              self.client.get("/")

      class Steady(LoadTestShape):
          def tick(self):
              return None if self.get_run_time() > 2 and self.get_current_user_count() == 4 else (4, 4)
  - name: server-hangs-for-locust
    redder: No response
    seconds: 3
    maxFailureRate: 90%
    message: 6 of 12 requests failed (6 Timeout)
    script: |
      class Visitor(Base):
          @task
          def browse(self):
              self.client.get("/"), self.client.get("/hang")
  - name: locust-long-wait-time
    seconds: 13
    script: |
      class Visitor(Base):
          wait_time = constant(60)

          @task
          def browse(self):
              self.client.get("/")
  - name: locust-multiplied-shape
    warning: locust.shareShape
    seconds: 2
    script: |
      class Visitor(Base):
          @task
          def browse(self):
              self.client.get("/")

      class Steady(LoadTestShape):
          def tick(self):
              return (2, 2) if self.get_run_time() < 6 else None
  - name: locust-shape-fails-after-stop
    fails: true
    seconds: 1
    message: code 1
    script: |
      class Visitor(Base):
          @task
          def browse(self):
              self.client.get("/"), self.client.get("/"), self.client.get("/missing")

      class Steady(LoadTestShape):
          def tick(self):
              return (2, 2) if self.get_run_time() < 6 else None
