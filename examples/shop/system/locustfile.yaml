# Script for restarts-locust.yaml, as `kubectl create configmap locust --from-file=locustfile.py` stores it.
apiVersion: v1
kind: ConfigMap
metadata: {name: locust}
data:
  locustfile.py: |
    from locust import FastHttpUser, constant_throughput, task

    class Visitor(FastHttpUser):
        wait_time = constant_throughput(10)
        connection_timeout = network_timeout = 2

        @task
        def home(self):
            self.client.get("/")
