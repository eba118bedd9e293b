// The dialog that runs a one-off command with an app's image, variables and secrets.
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { FINAL_LINES_MAX, type OneOff, type Progress, readProgress, removeOneOff, startOneOff } from "../../api/one-off.ts";
import { ApiError } from "../../api/refusal.ts";
import { ids } from "../../api/store.ts";
import { Choice, Field } from "../../kit/fields.tsx";
import { word } from "../../lib/cli.ts";
import { withUnits } from "../../lib/format.ts";
import { plain } from "../../lib/lines.ts";
import { splitArguments } from "../../lib/shell.ts";
import { Failure, close, done, open } from "../../parts/actions.tsx";
import { Chip, Cli, Copy, Dialog } from "../../parts/parts.tsx";

const POLL_MS = 1000;

/** Each timeout as the CLI takes it, with its text and its seconds. */
const TIMEOUTS = { "10m": ["10 minutes", 600], "1h": ["1 hour", 3600], "6h": ["6 hours", 21_600], "24h": ["24 hours", 86_400] } as const;
type Timeout = keyof typeof TIMEOUTS;

/** Without an app, the dialog asks for one. */
export const runCommand = (app?: string): void => open(() => <RunCommand given={app} />);

function parse(text: string): { command: string[]; error?: string } {
  try {
    return { command: splitArguments(text) };
  } catch (error) {
    return { command: [], error: (error as Error).message };
  }
}

function RunCommand({ given }: { given: string | undefined }) {
  const [app, setApp] = useState(given ?? "");
  const [text, setText] = useState("");
  const [timeout, chooseTimeout] = useState<Timeout>("1h");
  const [isStarting, setStarting] = useState(false);
  const [failure, setFailure] = useState<ApiError>();
  const [started, setStarted] = useState<OneOff>();
  const { command, error } = parse(text);
  const isReady = app !== "" && command.length > 0 && !isStarting;
  const title = app ? `Run a command in ${app}` : "Run a command";
  const line = `ekiden run ${word(app || "APP")}${timeout === "1h" ? "" : ` --timeout ${timeout}`} -- ${command.map(word).join(" ") || "COMMAND"}`;
  const start = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (!isReady) return;
    setStarting(true);
    setFailure(undefined);
    try {
      setStarted(await startOneOff(app, command, TIMEOUTS[timeout][1]));
    } catch (caught) {
      if (!(caught instanceof ApiError)) throw caught;
      setFailure(caught);
    }
    setStarting(false);
  };
  if (started) return <Running title={title} line={line} of={started} onAgain={() => setStarted(undefined)} />;
  return (
    <Dialog title={title} onClose={() => isStarting || close()} wide>
      <form onSubmit={start} noValidate>
        <div class="stack">
          {!given && <Choice label="App" value={app} onValue={setApp} options={[["", "Choose…"], ...ids.value.map((it) => [it, it] as const)]} />}
          <Field label="Command" value={text} onValue={setText} error={error} placeholder="./manage.py check" hint="Runs without a shell. For pipes and variables, use sh -c '…'." />
          <Choice label="Timeout" value={timeout} onValue={(it) => chooseTimeout(it as Timeout)} options={Object.entries(TIMEOUTS).map(([it, [name]]) => [it, name])} />
          <p class="muted">The command runs in a new container with the app's image, variables and secrets, but without its ports and persistent volumes.</p>
        </div>
        <Cli line={line} />
        {failure && <Failure error={failure} />}
        <div class="row buttons footer">
          <button type="submit" class="primary" disabled={!isReady}>{isStarting ? "Starting…" : "Run"}</button>
          <button type="button" disabled={isStarting} onClick={close}>Cancel</button>
        </div>
      </form>
    </Dialog>
  );
}

/** Follows a command, and deletes its group once its result and output have been read. */
function useProgress(oneOff: OneOff): { progress?: Progress; error?: ApiError } {
  const [state, setState] = useState<{ progress?: Progress; error?: ApiError }>({});
  useEffect(() => {
    let isActive = true;
    let timer: number | undefined;
    let progress: Progress | undefined;
    const poll = async (): Promise<void> => {
      try {
        if (!isOver(progress)) progress = await readProgress(oneOff);
        if (!isActive) return;
        setState({ progress });
        if (isOver(progress)) return await removeOneOff(oneOff);
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        if (isActive) setState({ progress, error });
      }
      if (isActive) timer = setTimeout(poll, POLL_MS);
    };
    void poll();
    return () => {
      isActive = false;
      clearTimeout(timer);
    };
  }, [oneOff]);
  return state;
}

const isOver = (progress: Progress | undefined): boolean => progress !== undefined && progress.deployment.status !== "running";

function Status({ of }: { of: Progress | undefined }) {
  if (!of || !isOver(of)) return <><Chip tone="info">Running</Chip>{of?.lines.length === 0 && <span class="muted">{withUnits(of.deployment.waiting.join("; "))}</span>}</>;
  const { run, deployment } = of;
  if (run?.result === "succeeded") return <Chip tone="ok">Succeeded</Chip>;
  return <><Chip tone="bad">Failed</Chip><span>{run?.message ?? (deployment.waiting.join("; ") || `the deployment ended with status ${deployment.status}`)}</span></>;
}

function Running({ title, line, of, onAgain }: { title: string; line: string; of: OneOff; onAgain: () => void }) {
  const { progress, error } = useProgress(of);
  const [stopError, setStopError] = useState<ApiError>();
  const box = useRef<HTMLPreElement>(null);
  const output = progress?.lines.map(plain).join("\n") ?? "";
  useLayoutEffect(() => box.current?.scrollTo(0, box.current.scrollHeight), [output]);
  const leave = (): void => {
    close();
    if (!isOver(progress)) done(`Run ${of.job}`, of.deployment);
  };
  const stop = (): Promise<void> => removeOneOff(of).then(() => {
    close();
    done(title, undefined, "stopped");
  }, setStopError);
  return (
    <Dialog title={title} onClose={leave} wide isSticky>
      <p class="row"><span class="row" role="status"><Status of={progress} /></span>{output && <span class="end"><Copy text={output} what="the output" /></span>}</p>
      {/* biome-ignore lint/a11y: a region that scrolls must be reachable with the keyboard. */}
      <pre ref={box} class="log file output" tabIndex={0} role="group" aria-label="Output">{output || <span class="muted">{isOver(progress) ? "No output." : "No output yet."}</span>}</pre>
      {(progress?.lines.length ?? 0) >= FINAL_LINES_MAX && <p class="caution">Only the last {FINAL_LINES_MAX.toLocaleString("en")} lines are shown.</p>}
      <Cli line={line} />
      {error && <p class="wrong" role="alert">{error.message}</p>}
      {stopError && <Failure error={stopError} />}
      <div class="row buttons footer">
        {isOver(progress) ? (
          <>
            <button type="button" class="primary" onClick={close}>Done</button>
            <button type="button" onClick={onAgain}>Run another</button>
          </>
        ) : (
          <>
            <button type="button" onClick={leave}>Continue in the background</button>
            <button type="button" class="danger" onClick={stop}>Stop</button>
          </>
        )}
      </div>
    </Dialog>
  );
}
