// API tokens and single sign-on sessions: list, create and revoke them.
import { useState } from "preact/hooks";
import { ask } from "../../api/client.ts";
import { mutate, useResource } from "../../api/resource.ts";
import { may, session } from "../../api/session.ts";
import { ids } from "../../api/store.ts";
import type { Token, TokenList, TokenRequest } from "../../api/types.ts";
import { Choice, Field } from "../../kit/fields.tsx";
import { Loading } from "../../kit/loading.tsx";
import { Table } from "../../kit/table.tsx";
import { word } from "../../lib/cli.ts";
import { clock, now } from "../../lib/format.ts";
import { absolute, groupsOf } from "../../lib/paths.ts";
import { Ask, Typed, lastingDialog, open } from "../../parts/actions.tsx";
import { Act, Ago, Card, Chip, Cli, Copy, Dialog, Empty, Heading } from "../../parts/parts.tsx";
import { AccessTabs } from "./tabs.tsx";

const ROLES: Record<string, string> = {
  viewer: "Reads definitions, logs and events.",
  deployer: "Also changes apps, sets secrets and promotes releases.",
  operator: "Also opens shells and maintains nodes.",
  admin: "Also manages tokens and policies.",
};

const LIFETIMES = [["7d", "7 days"], ["30d", "30 days"], ["90d", "90 days"], ["365d", "1 year"], ["", "Never"]] as const;

export function TokensPage() {
  const { value, error } = useResource<TokenList>(may("admin") ? "/v3/tokens" : undefined);
  const all = value?.tokens;
  return (
    <>
      <Heading title="Tokens" aside={all && all.length > 0 && `${all.length}`}>
        {all && <Act needs="admin" class="primary" onClick={() => open(() => <Create isFirst={all.length === 0 && !session.peek()?.needsToken} />)}>New token</Act>}
      </Heading>
      <AccessTabs current="/tokens" />
      {!may("admin") ? <Empty>Only admins can see tokens.</Empty>
      : !all ? <Loading error={error} />
      : all.length === 0 ? (
        <Card title="No tokens">
          <p>{session.value?.needsToken ? "Create a token for each person or CI job that needs access." : "Anyone who can reach this server has full access. Create an admin token to require authentication."}</p>
        </Card>
      ) : (
        <div class="card">
          <Table label="Tokens" rows={all} keyOf={(it) => `${it.name} ${it.since}`} columns={[
            { title: "Name", cell: (it) => <>{it.name}{it.name === session.value?.name && <span class="muted"> (you)</span>}{it.ofLogin && <div class="hint">single sign-on session</div>}</> },
            { title: "Role", cell: (it) => it.role },
            { title: "Scope", cell: (it) => <code>{it.scope}</code> },
            { title: "Created", cell: (it) => <><span class="nowrap"><Ago time={it.since} /></span><div class="hint">by {it.by}</div></> },
            { title: "Expires", cell: (it) => (!it.until ? "never" : Date.parse(it.until) < now.peek() ? <Chip tone="warn">expired</Chip> : clock(it.until)) },
            { title: "", cell: (it) => <Act needs="admin" class="small danger" aria-label={`Revoke ${it.name}`} onClick={() => open(() => <Revoke token={it} />)}>Revoke</Act> },
          ]} />
        </div>
      )}
      <Cli line="ekiden auth token list" />
    </>
  );
}

/** The cluster's first token must be an admin token for `/` that never expires. */
function Create({ isFirst }: { isFirst: boolean }) {
  const [name, setName] = useState("");
  const [role, setRole] = useState(isFirst ? "admin" : "viewer");
  const [scope, setScope] = useState(session.peek()?.scope ?? "/");
  const [ttl, setTtl] = useState(isFirst ? "" : "90d");
  const request: TokenRequest = { name, role, scope: absolute(scope), ...(ttl && { for: ttl }) };
  return (
    <Ask
      title={name ? `Create token ${name}` : "New token"}
      verb="Create"
      ready={name !== "" && scope !== ""}
      line={() => `ekiden auth token create ${word(name || "NAME")} --role ${role} --scope ${word(absolute(scope))}${ttl && ` --ttl ${ttl}`}`}
      run={async () => {
        const created = await (isFirst ? ask : mutate)<Token>("POST", "/v3/tokens", request);
        // If this fails, the login page asks for the token, which is shown in any case.
        if (isFirst) await ask("POST", "/v3/session", { token: created.token }).catch(() => {});
        lastingDialog.value = () => <Created token={created} isFirst={isFirst} />;
        return undefined;
      }}
    >
      {isFirst && <div class="hit"><p>The first token is an admin token that never expires. Once it exists, <strong>every client needs a token</strong>. This browser logs in with it.</p></div>}
      <div class="form">
        <Field label="Name" value={name} onValue={setName} hint="A person, or a service such as ci." />
        {!isFirst && (
          <>
            <Choice label="Role" value={role} onValue={setRole} options={Object.keys(ROLES).map((it) => [it, it] as const)} hint={ROLES[role]} />
            <Field label="Scope" value={scope} onValue={setScope} suggestions={groupsOf(ids.value)} hint="An app or a group; / is the whole cluster." />
            <Choice label="Expires after" value={ttl} onValue={setTtl} options={[...LIFETIMES]} />
          </>
        )}
      </div>
    </Ask>
  );
}

function Created({ token: { name, token = "" }, isFirst }: { token: Token; isFirst: boolean }) {
  const close = (): void => {
    lastingDialog.value = undefined;
    if (isFirst) location.reload();
  };
  return (
    <Dialog title={`Token for ${name}`} onClose={close} isSticky>
      <p>Copy the token now. <strong>It is not shown again.</strong></p>
      <p class="token"><code>{token}</code> <Copy text={token} what="the token" /></p>
      <div class="row buttons"><button type="button" class="primary" onClick={close}>I have saved it</button></div>
    </Dialog>
  );
}

function Revoke({ token: { name, ofLogin } }: { token: Token }) {
  const [typed, setTyped] = useState("");
  return (
    <Ask title={`Revoke ${name}`} verb="Revoke" danger ready={typed === name} line={() => `ekiden auth token revoke ${word(name)}`} run={() => mutate<undefined>("DELETE", `/v3/tokens/${encodeURIComponent(name)}`)}>
      <p>{ofLogin ? "All sessions of this user end immediately." : "Clients that use this token lose access immediately."}{name === session.value?.name && <strong> This logs you out.</strong>}</p>
      <Typed name={name} typed={typed} onTyped={setTyped} />
    </Ask>
  );
}
