# IDs of the right findings of each recording, the most important one first. A run without any must succeed.
connection-leak-broken: [leak/heap/main.tracer.TraceQueryStart]
django-fixed: []
psycopg-pool-broken: [no-recovery/stall, no-recovery/reset, no-recovery/dead-connections]
spring-fixed: []
