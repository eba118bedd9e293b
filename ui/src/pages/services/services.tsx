// The backing services that `use` creates, with their apps and backups.
import { summary } from "../../api/store.ts";
import { AppLink } from "../../kit/app-link.tsx";
import { Loading } from "../../kit/loading.tsx";
import { Table } from "../../kit/table.tsx";
import type { Service } from "../../lib/services.ts";
import { remove } from "../../parts/actions.tsx";
import { hasPersistentVolume } from "../../parts/data-loss.tsx";
import { Act, Card, Cli, Heading, StatusChip } from "../../parts/parts.tsx";
import { BackupChip, LastBackup, useBackups } from "../data/backups.tsx";
import { RotatePassword, Users, useServices } from "./parts.tsx";
import { ReplicaSummary, useReplicatedServices } from "./replicas.tsx";
import { SectionTabs } from "../../shell/navigation.tsx";

export function ServicesPage() {
  const { value, error } = useServices();
  const backups = useBackups().value;
  const replicated = useReplicatedServices().value ?? [];
  const replicas = { title: "Replicas", cell: ({ app }: Service) => <ReplicaSummary of={replicated.find((it) => it.app === app.id)} /> };
  const backupOf = ({ app }: Service) => {
    const backup = backups?.find((it) => it.app === app.id);
    if (backup) return <><BackupChip of={backup} /> {backup.lastTaken && <LastBackup of={backup} />}</>;
    return backups && <span class="muted">{hasPersistentVolume(app) ? "not scheduled" : "no data"}</span>;
  };
  return (
    <>
      <Heading title="Services" aside={value && value.length > 0 && `${value.length}`} />
      <SectionTabs page="/services" />
      {!value ? <Loading error={error} />
      : value.length === 0 ? (
        <Card title="No services">
          <p>A service is a database or cache that Ekiden runs for your apps, with a volume, a health check and a generated password.</p>
          <p>To create one, add a line like this to an app, in its app file or on its Configuration tab:</p>
          <p class="token"><code>{'use: { db: "postgres:17", cache: memcached }'}</code></p>
        </Card>
      ) : (
        <div class="card">
          <Table label="Services" rows={value} keyOf={(it) => it.app.id} columns={[
            { title: "Service", cell: (it) => <AppLink id={it.app.id} /> },
            { title: "Type", cell: (it) => <code class="nowrap">{it.type}</code> },
            { title: "Status", cell: (it) => { const how = summary(it.app.id)?.value; return how && <StatusChip of={how} />; } },
            ...(replicated.length > 0 ? [replicas] : []),
            { title: "Used by", cell: (it) => <Users of={it} /> },
            { title: "Backups", cell: backupOf },
            { title: "", cell: (it) => (
              <>
                <RotatePassword of={it} />
                {it.users.length === 0 && <Act class="small danger" aria-label={`Delete ${it.app.id}`} onClick={() => remove(it.app)}>Delete</Act>}
              </>
            ) },
          ]} />
        </div>
      )}
      <Cli line="ekiden service list" />
    </>
  );
}
