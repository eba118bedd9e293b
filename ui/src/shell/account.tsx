// Shows who is logged in, and logs them out.
import { useState } from "preact/hooks";
import { ApiError } from "../api/refusal.ts";
import { session } from "../api/session.ts";
import type { Session } from "../api/types.ts";
import { clock } from "../lib/format.ts";
import { Failure, close, open } from "../parts/actions.tsx";
import { Dialog, Icon } from "../parts/parts.tsx";
import { leave } from "./login.tsx";

export function AccountButton() {
  const user = session.value;
  if (!user?.name) return null;
  return (
    <button type="button" class="account" aria-haspopup="dialog" aria-label={`Account: ${user.name}`} onClick={() => open(() => <Account user={user} />)}>
      <Icon name="user" /><span class="wide-only">{user.name}</span>
    </button>
  );
}

function Account({ user }: { user: Session }) {
  const [error, setError] = useState<ApiError>();
  const logOut = (everywhere: boolean): void => void leave(everywhere).catch((caught: unknown) => {
    if (!(caught instanceof ApiError)) throw caught;
    setError(caught);
  });
  return (
    <Dialog title="Account" onClose={close}>
      <dl class="kv">
        <dt>User</dt><dd>{user.name}</dd>
        <dt>Role</dt><dd>{user.role}</dd>
        <dt>Scope</dt><dd><code>{user.scope}</code></dd>
        <dt>Expires</dt><dd>{user.until ? clock(user.until) : "never"}</dd>
      </dl>
      {error && <Failure error={error} />}
      <div class="row buttons">
        <button type="button" class="primary" onClick={() => logOut(false)}>Log out</button>
        {user.ofLogin && <button type="button" onClick={() => logOut(true)}>Log out everywhere</button>}
      </div>
    </Dialog>
  );
}
