# The demo's app. web.json is the same app without a route, as a Marathon definition.
apps:
  /demo/web:
    image: ekiden-demo:1
    instances: 3
    cpus: 0.1
    mem: 32MiB
    ports: { http: 8080 }
    # Without the redirect, the app also opens in a browser that does not trust the local CA.
    ingress: { host: demo.localhost, redirect: false }
    health: { http: /health, interval: 1s, timeout: 1s, grace: 10s }
    env: { GREETING: hello from Ekiden }
    labels: { team: demo }
    update: { maxExtra: 34% }
    taskKillGracePeriodSeconds: 5
