// A shell inside of an instance.
import { useEffect, useRef, useState } from "preact/hooks";
import { ask } from "../../api/client.ts";
import { ApiError } from "../../api/refusal.ts";
import { who } from "../../api/who.ts";
import { cli } from "../../lib/cli.ts";
import { short } from "../../lib/format.ts";
import type { Screen } from "../../parts/terminal.ts";
import { Card, Cli, Empty } from "../../parts/parts.tsx";
import { parameter, setParameters } from "../../shell/router.ts";
import type { Part } from "./app.tsx";

export function Shells({ app }: Part) {
  const running = (app.tasks ?? []).filter((it) => it.state === "TASK_RUNNING");
  const [opened, open] = useState({ task: "", n: 0 });
  const chosen = running.find((it) => it.id === parameter("instance")) ?? running[0];
  if (!chosen && opened.task === "") return <Empty>A terminal requires a running instance.</Empty>;
  return (
    <Card title="Terminal" aside="Opening a shell is recorded in Events.">
      <form
        class="row"
        onSubmit={(event) => {
          event.preventDefault();
          if (chosen) open({ task: chosen.id, n: opened.n + 1 });
        }}
      >
        <label class="row">
          Instance
          <select value={chosen?.id} onChange={(event) => setParameters({ instance: event.currentTarget.value })}>
            {running.map((it) => <option key={it.id} value={it.id}>{short(it.id)} on {it.slaveId ?? it.host}</option>)}
          </select>
        </label>
        <button type="submit" class="primary" disabled={!chosen}>{opened.task === "" ? "Open a shell" : "Open a new shell"}</button>
      </form>
      {opened.task !== "" && <Shell key={opened.n} task={opened.task} close={() => open({ task: "", n: opened.n })} />}
      <Cli line={cli.exec(chosen?.id ?? opened.task)} />
    </Card>
  );
}

/** The first byte of each message says what it is about: docs/how-to/monitoring.md. */
const INPUT = 0;
const OUTPUT = [1, 2];
const END = 3;
const SIZE = 4;

function Shell({ task, close }: { task: string; close: () => void }) {
  const box = useRef<HTMLDivElement>(null);
  const out = useRef<HTMLButtonElement>(null);
  const socket = useRef<WebSocket>(undefined);
  const [said, say] = useState("Connecting…");
  const [isOpen, setOpen] = useState(false);
  useEffect(() => {
    let isGone = false;
    let shown: Screen | undefined;
    const tell = (channel: number, bytes: Uint8Array): void => {
      if (socket.current?.readyState === WebSocket.OPEN) socket.current.send(new Uint8Array([channel, ...bytes]));
    };
    const tellSize = (): void => tell(SIZE, new TextEncoder().encode(JSON.stringify(shown!.size())));
    const gone = (): void => say("Cannot open the terminal because the UI was updated. Reload the page.");
    void import("../../parts/terminal.ts").then(({ screen }) => {
      if (isGone) return;
      shown = screen(box.current!, (bytes) => tell(INPUT, bytes), tellSize, () => out.current?.focus());
      const { width, height } = shown.size();
      const query = new URLSearchParams({ tty: "true", width: `${width}`, height: `${height}` });
      if (who.peek() !== "") query.set("as", who.peek());
      const path = `/v3/instances/${encodeURIComponent(task)}/exec?${query}`;
      const line = new WebSocket(path);
      line.binaryType = "arraybuffer";
      socket.current = line;
      let end = "";
      let wasOpen = false;
      line.onopen = () => {
        wasOpen = true;
        setOpen(true);
        say("Connected. Press F6 to move the focus out of the terminal.");
        shown?.focus();
      };
      line.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => {
        const bytes = new Uint8Array(data);
        const rest = bytes.subarray(1);
        if (OUTPUT.includes(bytes[0]!)) shown?.write(rest);
        else if (bytes[0] === END) end = ended(JSON.parse(new TextDecoder().decode(rest)));
      };
      line.onclose = () => {
        if (isGone) return;
        setOpen(false);
        if (wasOpen) return say(end || "The connection was lost and the shell was stopped.");
        // Browsers do not say why a WebSocket is refused; asked for as a page, the same address does.
        ask("GET", path).catch((error: unknown) => say(reason(error)));
      };
    }, gone);
    return () => {
      isGone = true;
      socket.current?.close();
      shown?.end();
    };
  }, [task]);
  return (
    <>
      <p role="status">{said}</p>
      <div ref={box} class="screen" hidden={!isOpen && said.startsWith("Cannot connect")} />
      <p><button type="button" ref={out} onClick={close}>{isOpen ? "Close the shell" : "Dismiss"}</button></p>
    </>
  );
}

const ended = (it: { exitCode?: number; message?: string }): string =>
  it.exitCode === undefined ? `The shell stopped: ${it.message}` : `The shell exited with code ${it.exitCode}.`;

/** The server's own reason. Asked for as a page it says nothing of what came later, such as an agent that is away. */
const reason = (error: unknown): string => {
  const it = error instanceof ApiError ? error : new ApiError(0, `${error}`);
  return `Cannot connect: ${it.status === 426 ? "a proxy may be blocking WebSockets. Run the command below for details." : it.message}`;
};
