apiVersion: v1
kind: List
items:
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: finished-settings, labels: {app: finished}}, data: {mode: normal}}
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: active-settings, labels: {app: active}}, data: {mode: normal}}
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: injection-settings, labels: {app: injection}}, data: {mode: normal}}
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: canary, labels: {tier: web, app: canary}}, data: {mode: normal}}
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: production, labels: {tier: web, app: production}}, data: {mode: normal}}
