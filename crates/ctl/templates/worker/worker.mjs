// [= name =]: a background worker that processes one item at a time until it is stopped. Put your code in `work`.
import { writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

const pause = Number(process.env.PAUSE_MS ?? 5000);

// Processes one item, such as a queue message. If it throws, the loop retries after the pause.
async function work() {
  log('worked');
}

// Logs one JSON object per line, for `ekiden logs` and log collectors.
function log(message, fields = {}) {
  console.log(JSON.stringify({ time: new Date().toISOString(), message, ...fields }));
}

const stopping = new AbortController();
process.on('SIGTERM', () => stopping.abort());

while (!stopping.signal.aborted) {
  try {
    await work();
    // The health check reads this file's age, so a hung worker is replaced.
    await writeFile(process.env.ALIVE_FILE ?? '/tmp/alive', '');
  } catch (error) {
    log('failed', { error: String(error) });
  }
  await sleep(pause, undefined, { signal: stopping.signal }).catch(() => {});
}
log('stopped');
