// The dialogs that change the notification settings. URLs are secrets, so the commands shown read them from stdin.
import { useState } from "preact/hooks";
import { mutate } from "../../api/resource.ts";
import { ids } from "../../api/store.ts";
import type { ClusterSettings, NotificationChannel, NotificationSettings, NotificationSettingsChange } from "../../api/types.ts";
import { Choice, Field } from "../../kit/fields.tsx";
import { word } from "../../lib/cli.ts";
import { count } from "../../lib/format.ts";
import { absolute, groupsOf } from "../../lib/paths.ts";
import { Ask, lastingDialog, open } from "../../parts/actions.tsx";
import { Copy, Dialog } from "../../parts/parts.tsx";

export const SEVERITIES: Record<string, string> = { warning: "Warning and critical", critical: "Critical only" };

const SET = "ekiden cluster settings set";

const URL_FORMS = {
  Slack: "https://hooks.slack.com/services/…",
  Discord: "https://discord.com/api/webhooks/…",
  ntfy: "https://ntfy.sh/TOPIC",
  "Self-hosted": "ntfy+https://…, slack+https://…",
  Email: "smtp://USER:PASSWORD@HOST:587?from=ADDRESS&to=ADDRESS",
  Webhook: "https://HOST/PATH",
};

export const addChannel = ({ channels }: NotificationSettings): void => open(() => <Channel taken={channels.map((channel) => channel.name)} />);
export const editChannel = (channel: NotificationChannel): void => open(() => <Channel existing={channel} taken={[]} />);
export const setHeartbeat = (): void => open(() => <Heartbeat />);
export const editOptions = (settings: NotificationSettings): void => open(() => <Options of={settings} />);

export const removeChannel = ({ name, pending }: NotificationChannel): void => open(() => (
  <Ask title={`Remove channel ${name}`} verb="Remove" danger line={() => `ekiden notification remove ${word(name)}`} run={() => save({ removeChannel: name })}>
    <p>The channel receives no more messages, and its URL is deleted.{pending > 0 && ` It has not yet received ${count(pending, "event")}.`}</p>
  </Ask>
));

export const removeHeartbeat = (): void => open(() => (
  <Ask title="Turn off the heartbeat" verb="Turn off" danger line={() => `${SET} --heartbeat none`} run={() => save({ heartbeat: "none" })}>
    <p>The URL is deleted. Pause your monitor first, or it reports the cluster as down.</p>
  </Ask>
));

/** Shows a signing secret if the server has generated one. */
async function save(notifications: NotificationSettingsChange): Promise<undefined> {
  const saved = await mutate<ClusterSettings>("PATCH", "/v3/settings", { notifications });
  const signed = saved.notifications?.channels.find((channel) => channel.signingSecret);
  if (signed) lastingDialog.value = () => <SigningSecret of={signed} />;
  return undefined;
}

function Channel({ existing, taken }: { existing?: NotificationChannel; taken: string[] }) {
  const [name, setName] = useState(existing?.name ?? "");
  const [url, setUrl] = useState("");
  const [projectText, setProjectText] = useState(existing?.projects.join(", ") ?? "");
  const [severity, setSeverity] = useState(existing?.severity ?? "warning");
  const projects = projectText.split(/[\s,]+/).filter(Boolean).map(absolute);
  // The server would replace that channel's URL, which the API never returns.
  const isTaken = taken.includes(name);
  return (
    <Ask
      title={existing ? `Edit channel ${name}` : "Add a channel"}
      verb={existing ? "Save" : "Add"}
      ready={!isTaken && (existing !== undefined || url !== "")}
      line={() => [SET, (url || !existing) && "--notify -", name && `--channel ${word(name)}`, `--projects ${word(projects.join(",") || "all")} --severity ${severity}`].filter(Boolean).join(" ")}
      run={() => save({ channel: { projects, severity, ...(name && { name }), ...(url && { url }) } })}
    >
      <div class="stack">
        <Field label="URL" value={url} onValue={setUrl} hint={existing ? "Leave it empty to keep the current URL." : "It is stored as a secret and never shown again."} />
        <details>
          <summary>URL formats</summary>
          <dl class="kv">{Object.entries(URL_FORMS).map(([service, form]) => [<dt key={service}>{service}</dt>, <dd key={form}><code>{form}</code></dd>])}</dl>
        </details>
        {!existing && <Field label="Name" value={name} onValue={setName} hint="The default is the kind of channel, such as slack." error={isTaken ? "A channel with this name exists." : undefined} />}
        <Field label="Projects" value={projectText} onValue={setProjectText} suggestions={groupsOf(ids.value)} hint="Groups, separated by commas. Leave it empty for all projects and the cluster itself." />
        <Choice label="Severity" value={severity} onValue={setSeverity} options={Object.entries(SEVERITIES)} />
      </div>
    </Ask>
  );
}

function SigningSecret({ of: { name, signingSecret = "" } }: { of: NotificationChannel }) {
  const close = (): void => {
    lastingDialog.value = undefined;
  };
  return (
    <Dialog title={`Signing secret of ${name}`} onClose={close} isSticky>
      <p>Your receiver needs this secret to verify the <code>webhook-signature</code> header. <strong>It is not shown again.</strong></p>
      <p class="token"><code>{signingSecret}</code> <Copy text={signingSecret} what="the signing secret" /></p>
      <div class="row buttons"><button type="button" class="primary" onClick={close}>I have saved it</button></div>
    </Dialog>
  );
}

function Heartbeat() {
  const [url, setUrl] = useState("");
  return (
    <Ask title="Set the heartbeat URL" verb="Save" ready={url !== ""} line={() => `${SET} --heartbeat -`} run={() => save({ heartbeat: url })}>
      <Field label="URL" value={url} onValue={setUrl} hint="The ping URL of your monitor. It is stored as a secret and never shown again." />
    </Ask>
  );
}

function Options({ of }: { of: NotificationSettings }) {
  const [seconds, setSeconds] = useState(`${of.resolveAfterSeconds}`);
  const [uiUrl, setUiUrl] = useState(of.uiUrl ?? "");
  const isNumber = /^\d{1,9}$/.test(seconds);
  return (
    <Ask
      title="Edit the message settings" verb="Save" ready={isNumber}
      line={() => `${SET} --resolve-after ${word(`${seconds}s`)} --ui-url ${word(uiUrl || "none")}`}
      run={() => save({ resolveAfterSeconds: Number(seconds), uiUrl: uiUrl || "none" })}
    >
      <div class="stack">
        <Field label="Resolved after (seconds)" value={seconds} onValue={setSeconds} hint="A problem that returns within this time sends no new message." error={isNumber ? undefined : "Enter a whole number."} />
        <Field label="Address of this UI" value={uiUrl} onValue={setUiUrl} suggestions={[location.origin]} hint="Links in messages start with it. The default is the leader's address." />
      </div>
    </Ask>
  );
}
