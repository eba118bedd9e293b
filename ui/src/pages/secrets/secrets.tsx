// The secrets and the apps that use them. No user can read a value.
import { useResource } from "../../api/resource.ts";
import type { Secret, SecretList } from "../../api/types.ts";
import { AppLink } from "../../kit/app-link.tsx";
import { Loading } from "../../kit/loading.tsx";
import { Table } from "../../kit/table.tsx";
import { cli } from "../../lib/cli.ts";
import { clock } from "../../lib/format.ts";
import { Act, Ago, Card, Chip, Cli, Empty, Heading } from "../../parts/parts.tsx";
import { parameter, setParameters } from "../../shell/router.ts";
import { attachSecret, removeSecret, setSecret, showVersions } from "./dialogs.tsx";

export function SecretsPage() {
  const { value, error } = useResource<SecretList>("/v3/secrets");
  const all = value?.secrets;
  const filter = parameter("filter");
  const shown = all?.filter((it) => [it.path, ...it.users.map((user) => user.app)].some((name) => name.includes(filter.trim()))) ?? [];
  return (
    <>
      <Heading title="Secrets" aside={all && all.length > 0 && `${all.length}`}>
        {all && all.length > 0 && <label>Filter <input type="search" data-filter size={16} value={filter} placeholder="Secret or app" spellcheck={false} onInput={(event) => setParameters({ filter: event.currentTarget.value })} /></label>}
        <Act class="primary" onClick={() => setSecret()}>New secret</Act>
      </Heading>
      {!all ? <Loading error={error} />
      : all.length === 0 ? <Card title="No secrets"><p class="muted">Apps receive a secret as an environment variable or a file. Users cannot read its value.</p></Card>
      : shown.length === 0 ? <Empty>No secret matches the filter.</Empty>
      : (
        <div class="card">
          <Table label="Secrets" rows={shown} keyOf={(it) => it.path} columns={[
            { title: "Secret", cell: (it) => it.path },
            { title: "Updated", cell: (it) => <><span class="nowrap" title={clock(it.version)}><Ago time={it.version} /></span><div class="hint">by {it.by}</div></> },
            { title: "Used by", cell: (it) => <Users of={it} /> },
            { title: "", cell: (it) => (
              <>
                <Act class="small" aria-label={`Rotate ${it.path}`} onClick={() => setSecret(it)}>Rotate</Act>
                <Act class="small" aria-label={`Attach ${it.path}`} onClick={() => attachSecret({ secret: it.path })}>Attach</Act>
                <button type="button" class="small" aria-label={`History of ${it.path}`} onClick={() => showVersions(it.path)}>History</button>
                {it.users.length === 0 && <Act class="small danger" aria-label={`Remove ${it.path}`} onClick={() => removeSecret(it.path)}>Remove</Act>}
              </>
            ) },
          ]} />
        </div>
      )}
      <Cli line={all?.length === 0 ? cli.setSecret() : cli.secrets()} />
    </>
  );
}

const Users = ({ of }: { of: Secret }) => (
  <div class="list">
    {of.users.length === 0 && <span class="muted">no app</span>}
    {of.users.map(({ app, outdated }) => (
      <div key={app}><AppLink id={app} /> {outdated && <Chip tone="warn"><span title={`Uses the value from ${clock(outdated)}`}>Outdated value: restart to apply</span></Chip>}</div>
    ))}
  </div>
);
