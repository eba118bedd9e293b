// [= name =]: an HTTP server with no dependencies. Add your routes to `route`.
import { createServer } from 'node:http';

// The container port in `ekiden.yaml`. Do not use PORT here: it holds the host port that clients connect to.
const port = Number(process.argv[2] ?? 8080);

function route(method, path) {
  switch (`${method} ${path}`) {
    case 'GET /':
      return [200, { hello: 'world' }];
    // The health check. An instance gets traffic while it passes and is replaced if it fails. Check essentials here.
    case 'GET /healthz':
      return [200, { healthy: true }];
    default:
      return [404, { error: `not found: ${path}` }];
  }
}

const server = createServer((request, response) => {
  const started = performance.now();
  const path = request.url.split('?')[0];
  const [status, body] = route(request.method, path);
  response.writeHead(status, { 'content-type': 'application/json' });
  response.end(`${JSON.stringify(body)}\n`);
  if (path !== '/healthz') {
    log('request', { method: request.method, path, status, ms: Math.round(performance.now() - started) });
  }
});

// Logs one JSON object per line, for `ekiden logs` and log collectors.
function log(message, fields = {}) {
  console.log(JSON.stringify({ time: new Date().toISOString(), message, ...fields }));
}

// Graceful shutdown: stop accepting connections and finish the requests in progress.
process.on('SIGTERM', () => {
  log('stopping');
  server.close(() => log('stopped'));
});

server.listen(port, () => log('listening', { port: server.address().port }));
