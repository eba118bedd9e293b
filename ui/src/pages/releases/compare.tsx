// The differences between a release and another one of its project.
import { useResource } from "../../api/resource.ts";
import type { Release, ReleaseContent, ReleaseList } from "../../api/types.ts";
import { Loading } from "../../kit/loading.tsx";
import { word } from "../../lib/cli.ts";
import { differences } from "../../lib/diff.ts";
import { fileOf } from "../../lib/promotion.ts";
import { Card, Cli, Differences } from "../../parts/parts.tsx";
import { parameter, setParameters } from "../../shell/router.ts";
import { idOf } from "./parts.tsx";
import { useRelease } from "./promote.tsx";

const changes = (before: ReleaseContent, after: ReleaseContent) => [...differences(before.images, after.images, "images"), ...differences(fileOf(before), fileOf(after))];

export function Compare({ release }: { release: Release }) {
  const list = useResource<ReleaseList>(`/v3/releases?${new URLSearchParams({ project: release.project })}`).value;
  const others = list?.releases.filter((it) => it.project === release.project && it.name !== release.name) ?? [];
  const other = others.find((it) => it.name === parameter("compare")) ?? others.find((it) => it.at < release.at) ?? others.at(-1);
  const { value, error } = useRelease(other && idOf(other));
  if (!other) return null;
  return (
    <Card title="Changes" actions={
      <label>Compared with <select value={other.name} onChange={(event) => setParameters({ compare: event.currentTarget.value })}>
        {others.map((it) => <option key={it.name}>{it.name}</option>)}
      </select></label>
    }>
      {value?.content && release.content ? <Differences of={changes(value.content, release.content)} /> : <Loading error={error} />}
      <Cli line={`ekiden release diff ${word(idOf(other))} ${word(idOf(release))}`} />
    </Card>
  );
}
