// Scheduled backups of apps' data: their status, and the dialog that sets a schedule.
import { useState } from "preact/hooks";
import { appPath } from "../../api/client.ts";
import { problems } from "../../api/problems.ts";
import { type Resource, mutate, useResource } from "../../api/resource.ts";
import { summary, touch } from "../../api/store.ts";
import type { AppBackup, BackupList, DeploymentResult, VolumeList } from "../../api/types.ts";
import { AppLink } from "../../kit/app-link.tsx";
import { Choice, Field } from "../../kit/fields.tsx";
import { Loading } from "../../kit/loading.tsx";
import { Table } from "../../kit/table.tsx";
import { word } from "../../lib/cli.ts";
import { clock, count, nextRun, sentence, timeZone } from "../../lib/format.ts";
import { Ask, Message, open } from "../../parts/actions.tsx";
import { Act, Ago, Card, CheckedChip, Cli, Heading } from "../../parts/parts.tsx";
import { href } from "../../shell/router.ts";
import type { Tone } from "../../status.ts";
import { appsWithData } from "./dialogs.tsx";
import { StorageTabs } from "./tabs.tsx";
import { BackupsVerification } from "./verification.tsx";
import { hasSetting, setting, settingLabels } from "../../lib/settings.ts";

const TONES: Record<string, Tone> = { ok: "ok", pending: "info", running: "info", late: "warn", failed: "bad", unknown: "warn" };

/** Cron schedules with their descriptions. */
const PRESETS = new Map([["0 * * * *", "Every hour"], ["0 3 * * *", "Every day at 03:00"], ["0 3 * * 0", "Every Sunday at 03:00"]]);

export function useBackups(app?: string): Resource<AppBackup[]> {
  const { value, error } = useResource<BackupList>(`/v3/backups${app ? `?${new URLSearchParams({ app })}` : ""}`);
  return { value: value?.backups, error };
}

/** The check in the problem list that covers backups. */
const CHECK = "data";

export const BackupChip = ({ of: { app, status } }: { of: Pick<AppBackup, "app" | "status"> }) => (
  <CheckedChip subject={{ kind: "app", id: app }} check={CHECK} tone={TONES[status] ?? "mute"}>{status === "ok" ? "up to date" : status}</CheckedChip>
);

const BackupReason = ({ of }: { of: AppBackup }) => <Message text={of.reason ? sentence(of.reason, "") : ""} />;

export const LastBackup = ({ of: { app, lastTaken } }: { of: AppBackup }) =>
  lastTaken ? <a class="nowrap" title={clock(lastTaken)} href={href("/data", { filter: app })}><Ago time={lastTaken} /></a> : <span class="muted">none yet</span>;

const Schedule = ({ of: { schedule } }: { of: AppBackup }) => <>{PRESETS.get(schedule) ?? <code class="nowrap">{schedule}</code>}</>;

export function BackupsPage() {
  const { value, error } = useBackups();
  const rows = value && problems.value.worstFirst(value, (backup) => ({ kind: "app", id: backup.app }), CHECK);
  return (
    <>
      <Heading title="Backups" aside={rows && rows.length > 0 && `${rows.length}`}>
        <Act class="primary" onClick={() => scheduleBackups()}>Schedule backups</Act>
      </Heading>
      <StorageTabs current="/backups" />
      {!rows ? <Loading error={error} />
      : rows.length === 0 ? <Card title="No scheduled backups"><p class="muted">A backup is a snapshot of an app's data that Ekiden takes on a schedule. Schedule one here, or set <code>backup</code> in the app file.</p></Card>
      : (
        <div class="card">
          <Table label="Backups" rows={rows} keyOf={(it) => it.app} columns={[
            { title: "App", cell: (it) => <AppLink id={it.app} /> },
            { title: "Status", class: "changes", cell: (it) => <><BackupChip of={it} /><div class="hint"><BackupReason of={it} /></div></> },
            { title: "Schedule", cell: (it) => <><Schedule of={it} /><div class="hint">{it.zone}, keeps {it.keep}</div></> },
            { title: "Last backup", cell: (it) => <><LastBackup of={it} />{it.onlyOnNode && <div class="caution">only on {it.onlyOnNode}</div>}</> },
            { title: "Verification", cell: (it) => <BackupsVerification of={it.verification} /> },
            { title: "Next", cell: (it) => (it.next ? nextRun(it.next, it.zone) : "–") },
            { title: "", cell: (it) => <Act class="small" aria-label={`Change the backups of ${it.app}`} onClick={() => scheduleBackups(it.app)}>Change</Act> },
          ]} />
        </div>
      )}
      <Cli line="ekiden data list" />
    </>
  );
}

/** The card on the page of an app with data. */
export function AppBackups({ id }: { id: string }) {
  const { value, error } = useBackups(id);
  const backup = value?.find((it) => it.app === id);
  const action = value && <Act class="small" onClick={() => scheduleBackups(id)}>{backup ? "Change schedule" : "Schedule backups"}</Act>;
  return (
    <Card title="Backups" actions={action}>
      {!value ? <Loading error={error} /> : !backup ? <p class="muted">This app's data is not backed up on a schedule.</p> : (
        <dl class="kv">
          <dt>Status</dt><dd><BackupChip of={backup} /> <BackupReason of={backup} /></dd>
          <dt>Last backup</dt><dd><LastBackup of={backup} />{backup.onlyOnNode && `, only on ${backup.onlyOnNode}`}</dd>
          <dt>Verification</dt><dd><BackupsVerification of={backup.verification} /></dd>
          <dt>Schedule</dt><dd><Schedule of={backup} /> ({backup.zone}), keeping {count(backup.keep, "backup")}</dd>
          {backup.next && <><dt>Next</dt><dd>{nextRun(backup.next, backup.zone)}</dd></>}
        </dl>
      )}
    </Card>
  );
}

/** Without an app, the dialog asks for one. */
const scheduleBackups = (app = ""): void => open(() => <ScheduleBackups given={app} />);

function settingsOf(app: string): { schedule: string; zone: string; keep: string } {
  const [schedule, zone, keep] = (["backupSchedule", "backupZone", "backupKeep"] as const).map((name) => setting(summary(app)?.peek(), name));
  return { schedule: schedule ?? "0 3 * * *", zone: zone ?? (schedule ? "UTC" : timeZone), keep: keep ?? "7" };
}

function ScheduleBackups({ given }: { given: string }) {
  const volumes = useResource<VolumeList>(given ? undefined : "/v3/volumes");
  const [app, setApp] = useState(given);
  const [{ schedule, zone, keep }, setSettings] = useState(settingsOf(given));
  const [chosen, choose] = useState<string>();
  const preset = chosen ?? (PRESETS.has(schedule) ? schedule : "custom");
  const isOff = preset === "off";
  const isKeepValid = /^([1-9]\d{0,2}|1000)$/.test(keep);
  const backupSchedule = preset === "custom" ? schedule.trim() : preset;
  const labels = settingLabels({ backupSchedule, backupZone: zone.trim() || "UTC", backupKeep: keep });
  const patch = { labels: Object.fromEntries(Object.entries(labels).map(([name, it]) => [name, isOff ? null : it])) };
  const hasSchedule = hasSetting(summary(app)?.value, "backupSchedule");
  return (
    <Ask
      title={app ? `${isOff ? "Stop" : "Schedule"} backups of ${app}` : "Schedule backups"}
      verb="Save"
      ready={app !== "" && (isOff || (isKeepValid && backupSchedule !== ""))}
      line={(force) => `ekiden app update ${word(app || "APP")} ${Object.entries(patch.labels).map(([name, it]) => word(`labels.${name}=${it}`)).join(" ")}${force ? " --force" : ""}`}
      run={async (force) => {
        const result = await mutate<DeploymentResult>("PATCH", `${appPath(app)}?force=${force}`, patch);
        touch(app);
        return result.deploymentId;
      }}
    >
      {!given && !volumes.value ? <Loading error={volumes.error} /> : (
        <div class="stack">
          {volumes.value && (
            <Choice
              label="App" value={app} hint="Apps with a persistent volume or a dump command."
              options={[["", "Choose…"], ...appsWithData(volumes.value, "dataDump").map((it) => [it, it] as const)]}
              onValue={(it) => { setApp(it); setSettings(settingsOf(it)); choose(undefined); }}
            />
          )}
          <Choice label="Frequency" value={preset} onValue={choose} options={[...PRESETS, ["custom", "Custom"], ...(hasSchedule ? [["off", "Never"] as const] : [])]} />
          {preset === "custom" && <Field label="Schedule" value={schedule} onValue={(it) => { setSettings({ schedule: it, zone, keep }); choose("custom"); }} hint="In cron syntax: minute, hour, day, month and weekday." />}
          {!isOff && <Field label="Time zone" value={zone} onValue={(it) => setSettings({ schedule, zone: it, keep })} placeholder="UTC" />}
          {!isOff && <Field label="Backups to keep" value={keep} onValue={(it) => setSettings({ schedule, zone, keep: it })} hint="Older backups are removed." error={isKeepValid ? undefined : "Enter a number from 1 to 1000."} />}
          <p class="muted">{isOff && "Existing backups are kept. "}If the app has an app file, change <code>backup</code> there too, or the next deploy undoes this.</p>
        </div>
      )}
    </Ask>
  );
}
