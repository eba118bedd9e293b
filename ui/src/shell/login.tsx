// Who comes for the first time says who it is: by the company's identity provider, or by a token. The browser keeps what he
// is known by out of reach of this page.
import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import { ask } from "../api/client.ts";
import { ApiError } from "../api/refusal.ts";
import { session } from "../api/session.ts";
import type { LoginBegun, Session } from "../api/types.ts";
import logo from "../icon.svg";
import { Failure } from "../parts/actions.tsx";
import { Cli, Heading } from "../parts/parts.tsx";
import { href } from "./router.ts";

/** Where the provider sends people back to, as the server has it. */
const BACK = "/ui/login";
/** Under this name the tab remembers which page was wanted. */
const WANTED = "ekiden-wanted";

/** Why the last login came to nothing. */
const refused = signal<ApiError | undefined>(undefined);

/** Learns who sits here. */
export async function meet(): Promise<void> {
  try {
    if (location.pathname === BACK) await arrive();
    session.value = await ask<Session>("GET", "/v3/session");
  } catch {
    // The state of the link says that the server is away; it says who one is when it is back.
    setTimeout(() => void meet(), 3000);
  }
}

/** Ends a login that was begun at the provider's, and goes on where it was wanted. */
async function arrive(): Promise<void> {
  const given = new URLSearchParams(location.search);
  const wanted = sessionStorage.getItem(WANTED) ?? href("/projects");
  // What stands in the address is good once.
  history.replaceState(null, "", wanted);
  try {
    const [code, state] = [given.get("code"), given.get("state")];
    if (code && state) await ask("POST", "/v3/login/code", { code, state });
    // A word of the standard, and nobody's own text: anybody can make a link to here.
    else throw new ApiError(403, `The identity provider rejected the login: ${/^[a-z_]{1,40}$/.exec(given.get("error") ?? "")?.[0] ?? "no reason given"}`);
    // All that was refused is read anew.
    location.reload();
  } catch (caught) {
    if (!(caught instanceof ApiError)) throw caught;
    refused.value = caught;
  }
}

/** Ends the login, everywhere if that is wanted, and forgets the token. */
export async function leave(everywhere = false): Promise<void> {
  await ask("DELETE", `/v3/session${everywhere ? "?everywhere=true" : ""}`);
  location.reload();
}

export function Login() {
  const [token, setToken] = useState("");
  const [busy, setBusy] = useState(false);
  const provider = session.value?.provider;
  /** Does what leads away from here, or says why it does not. */
  const attempt = async (way: () => Promise<void>): Promise<void> => {
    if (busy) return;
    setBusy(true);
    try {
      await way();
    } catch (caught) {
      if (!(caught instanceof ApiError)) throw caught;
      refused.value = caught;
      setBusy(false);
    }
  };
  const byProvider = async (): Promise<void> => {
    const { url } = await ask<LoginBegun>("POST", "/v3/login");
    sessionStorage.setItem(WANTED, location.pathname + location.search);
    location.assign(url);
  };
  const byToken = async (): Promise<void> => {
    await ask("POST", "/v3/session", { token });
    // All that was refused is read anew.
    location.reload();
  };
  return (
    <main id="main" class="login" tabIndex={-1}>
      <p class="brand"><img src={logo} alt="" width={40} height={40} />Ekiden</p>
      <div class="card">
        <Heading title="Log in" />
        <p class="muted">to the cluster at {location.host}</p>
        {refused.value && <Failure error={refused.value} />}
        {provider && <><button type="button" class="primary full" disabled={busy} onClick={() => void attempt(byProvider)}>Log in with {provider}</button><p class="or">or</p></>}
        <form class="stack" onSubmit={(event) => (event.preventDefault(), token !== "" && void attempt(byToken))} noValidate>
          <label class="field-label">Token <input name="token" type="password" autocomplete="current-password" autofocus={!provider} value={token} onInput={(event) => setToken(event.currentTarget.value.trim())} /></label>
          <button type="submit" class={provider ? "full" : "primary full"} disabled={busy || token === ""}>{busy ? "Logging in…" : "Log in"}</button>
        </form>
      </div>
      <div>
        <p class="muted">No token? An admin can create one on the Access page, or with the CLI:</p>
        <Cli line="ekiden auth token create NAME" />
      </div>
    </main>
  );
}
