// The cluster's running, waiting and finished operations.
import { useState } from "preact/hooks";
import { OPERATIONS_MAX, useOperations } from "../../api/operations.ts";
import { ids } from "../../api/store.ts";
import { Loading } from "../../kit/loading.tsx";
import { groupsOf } from "../../lib/paths.ts";
import { Card, Cli, Heading } from "../../parts/parts.tsx";
import { parameter, setParameters } from "../../shell/router.ts";
import { Operations } from "./operations.tsx";

const KINDS = ["canary", "deploy", "drain", "dump", "failover", "import", "move", "release", "restore", "rotation", "sleep", "snapshot", "switchover", "verification", "wake"];

export function ActivityPage() {
  const [app, kind] = [parameter("app"), parameter("kind")];
  const [limit, setLimit] = useState(100);
  const { value, error } = useOperations({ app, kind }, limit);
  const waiting = value?.active.filter((operation) => operation.status === "waiting") ?? [];
  const running = value?.active.filter((operation) => operation.status !== "waiting") ?? [];
  const none = app || kind ? "No matching operation" : "No operation";
  return (
    <>
      <Heading title="Activity">
        <Filter label="Project" name="app" options={groupsOf(ids.value)} />
        <Filter label="Kind" name="kind" options={KINDS} />
      </Heading>
      {!value ? <Loading error={error} /> : (
        <>
          <Card title="Running" tone={running.length > 0 ? "busy" : ""}>
            {running.length > 0 ? <Operations of={running} /> : <p class="muted">{none} is running. Deploys, backups, restores, volume moves and drains appear here.</p>}
          </Card>
          {waiting.length > 0 && <Card title="Waiting" tone="held" aside="for another change of the same app or data"><Operations of={waiting} /></Card>}
          <Card title="Finished">
            {value.finished.length > 0 ? <Operations of={value.finished} /> : <p class="muted">{none} has finished recently.</p>}
            {value.hasOlder && <p><button type="button" onClick={() => setLimit(OPERATIONS_MAX)}>Load older operations</button></p>}
          </Card>
        </>
      )}
      <Cli line="ekiden operation list --all" />
    </>
  );
}

/** Sets a parameter of the URL. A link may have given it a value that is not among the options, such as one app. */
const Filter = ({ label, name, options }: { label: string; name: string; options: string[] }) => (
  <label>{label} <select value={parameter(name)} onChange={(event) => setParameters({ [name]: event.currentTarget.value })}>
    {[...new Set(["", ...options, parameter(name)])].map((option) => <option key={option} value={option}>{option || "all"}</option>)}
  </select></label>
);
