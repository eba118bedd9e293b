# The demo's app. web.json is the same app without a route, as a Marathon definition.
version: 2
apps:
  /demo/web:
    image: ekiden-demo:1
    instances: 3
    mem: 32MiB
    # Routes need no host port. This one lets you call each instance directly.
    ports: { http: { port: 8080, host: 0 } }
    # Without the redirect, the app also opens in a browser that does not trust the local CA.
    ingress: { host: demo.localhost, redirect: false }
    health: { http: /health, interval: 1s, timeout: 1s, grace: 10s }
    env: { GREETING: hello from Ekiden }
    labels: { team: demo }
    update: { maxExtra: 34% }
    taskKillGracePeriodSeconds: 5
