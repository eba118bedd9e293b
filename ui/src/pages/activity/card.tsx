// The active and the newest operations of the cluster, a project or an app.
import { useOperations } from "../../api/operations.ts";
import type { Operation } from "../../api/types.ts";
import { Loading } from "../../kit/loading.tsx";
import { Card } from "../../parts/parts.tsx";
import { href } from "../../shell/router.ts";
import { Operations } from "./operations.tsx";

const FINISHED_MAX = 5;
/** More are read than shown, because `shows` drops some. */
const READ = 30;

export function ActivityCard({ path, shows = () => true }: { path?: string; shows?: (operation: Operation) => boolean }) {
  const { value, error } = useOperations({ app: path }, READ);
  const active = value?.active.filter(shows) ?? [];
  const shown = [...active, ...(value?.finished.filter(shows).slice(0, FINISHED_MAX) ?? [])];
  return (
    <Card title="Activity" tone={active.length > 0 ? "busy" : ""} actions={<a href={href("/activity", { app: path })}>All activity</a>}>
      {!value ? <Loading error={error} /> : shown.length > 0 ? <Operations of={shown} /> : <p class="muted">No recent operations.</p>}
    </Card>
  );
}
