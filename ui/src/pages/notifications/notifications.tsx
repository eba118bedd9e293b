// The notification channels and the heartbeat, with the results of their deliveries.
import { useState } from "preact/hooks";
import { ApiError } from "../../api/refusal.ts";
import { mutate, useResource } from "../../api/resource.ts";
import { mayEverywhere } from "../../api/session.ts";
import type { ClusterSettings, DeliveryStatus, NotificationSettings, NotificationTest } from "../../api/types.ts";
import { Loading } from "../../kit/loading.tsx";
import { Table } from "../../kit/table.tsx";
import { count, span } from "../../lib/format.ts";
import { done, failed } from "../../parts/actions.tsx";
import { Act, Ago, Card, Chip, Cli, Empty, Heading } from "../../parts/parts.tsx";
import { SectionTabs } from "../../shell/navigation.tsx";
import { SEVERITIES, addChannel, editChannel, editOptions, removeChannel, removeHeartbeat, setHeartbeat } from "./dialogs.tsx";

export function NotificationsPage() {
  // Other users are denied, and each denial is an audit log entry.
  const mayRead = mayEverywhere("operator");
  const { value, error } = useResource<ClusterSettings>(mayRead ? "/v3/settings" : undefined);
  const settings = value?.notifications;
  return (
    <>
      <Heading title="Notifications">
        {settings && <Act needs="admin" class="primary" onClick={() => addChannel(settings)}>Add channel</Act>}
      </Heading>
      <SectionTabs page="/notifications" />
      {!mayRead ? <Empty>Only operators and admins of the whole cluster can see notification channels.</Empty>
      : !value ? <Loading error={error} />
      : !settings ? <Empty>Notifications are available once all servers are upgraded.</Empty>
      : <><Channels of={settings} /><div class="grid"><Heartbeat of={settings.heartbeat} /><Options of={settings} /></div></>}
      <Cli line="ekiden notification list" />
    </>
  );
}

const Channels = ({ of: { channels } }: { of: NotificationSettings }) => (
  <Card title="Channels" aside={!mayEverywhere("admin") && "only admins can change them"}>
    {channels.length === 0 ? <p class="muted">No channels are configured. A channel sends problems, failed deploys and jobs, and failovers to Slack, Discord, ntfy, email or a webhook.</p> : (
      <Table label="Channels" rows={channels} keyOf={(channel) => channel.name} columns={[
        { title: "Name", cell: (channel) => <>{channel.name}<div class="hint">{channel.kind}</div></> },
        { title: "Receives", cell: (channel) => <>{SEVERITIES[channel.severity] ?? channel.severity}<div class="hint">{channel.projects.join(", ") || "all projects and the cluster"}</div></> },
        { title: "Delivery", class: "changes", cell: (channel) => <><Delivery of={channel.delivery} />{channel.pending > 0 && <div class="hint">{count(channel.pending, "event")} waiting</div>}</> },
        { title: "", cell: (channel) => (
          <>
            <TestButton name={channel.name} />
            <Act needs="admin" class="small" aria-label={`Edit channel ${channel.name}`} onClick={() => editChannel(channel)}>Edit</Act>
            <Act needs="admin" class="small danger" aria-label={`Remove channel ${channel.name}`} onClick={() => removeChannel(channel)}>Remove</Act>
          </>
        ) },
      ]} />
    )}
  </Card>
);

/** Only the current leader's attempts are known. */
const Delivery = ({ of: { error, lastSuccess } }: { of: DeliveryStatus }) => (
  <>
    {error ? <Chip tone="bad">failing</Chip> : lastSuccess ? <Chip tone="ok">delivered</Chip> : <Chip tone="mute" icon="wait">no recent attempt</Chip>}
    {lastSuccess && <span class="hint"> {error && "last delivered "}<Ago time={lastSuccess} /></span>}
    {error && <div class="hint url">{error}</div>}
  </>
);

function TestButton({ name }: { name: string }) {
  const [isSending, setSending] = useState(false);
  const what = `Test message to ${name}`;
  const send = async (): Promise<void> => {
    if (isSending) return;
    setSending(true);
    try {
      const { delivered, error } = await mutate<NotificationTest>("POST", `/v3/notifications/${encodeURIComponent(name)}/test`);
      if (delivered) done(what, undefined, "delivered");
      else failed(what, `not delivered: ${error}`);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      failed(what, error);
    } finally {
      setSending(false);
    }
  };
  // A button with `disabled` would lose the keyboard focus.
  return <Act needs="admin" class="small" aria-label={`Send test to ${name}`} aria-disabled={isSending} onClick={() => void send()}>{isSending ? "Sending…" : "Send test"}</Act>;
}

function Heartbeat({ of }: { of: DeliveryStatus | null | undefined }) {
  const actions = (
    <>
      <Act needs="admin" class="small" onClick={setHeartbeat}>{of ? "Replace URL" : "Set URL"}</Act>
      {of && <Act needs="admin" class="small danger" onClick={removeHeartbeat}>Turn off</Act>}
    </>
  );
  return (
    <Card title="Heartbeat" actions={actions}>
      <div>{of ? <Delivery of={of} /> : <Chip tone="mute">off</Chip>}</div>
      <p class="muted">A cluster that is down cannot notify you. The leader requests this URL every minute, so that an outside monitor can alert you when the requests stop.</p>
    </Card>
  );
}

const Options = ({ of }: { of: NotificationSettings }) => (
  <Card title="Messages" actions={<Act needs="admin" class="small" aria-label="Edit the message settings" onClick={() => editOptions(of)}>Edit</Act>}>
    <dl class="kv">
      <dt>Resolved after</dt><dd>{span(of.resolveAfterSeconds * 1000)} without the problem</dd>
      <dt>Links lead to</dt><dd>{of.uiUrl ? <code>{of.uiUrl}</code> : "the leader's address"}</dd>
    </dl>
  </Card>
);
