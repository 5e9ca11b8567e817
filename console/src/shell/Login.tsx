import { FormEvent, useState } from "react";
import { change, endpoint } from "../api/client";
import { Login } from "../api/types";
import { Choice, Field, Segmented, TextInput } from "../components/Inputs";
import { Notice } from "../components/Status";
import { showToast } from "../components/Toasts";

type Method = "password" | "token";
const methods: Choice<Method>[] = [["password", "Password"], ["token", "Token"]];

export function LoginPage({ onLogin }: { onLogin: () => void }) {
  const [method, setMethod] = useState<Method>("password");
  const [user, setUser] = useState("");
  const [secret, setSecret] = useState("");
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<string>();

  async function submit(event: FormEvent) {
    event.preventDefault();
    if (isBusy) return;
    setBusy(true);
    setError(undefined);
    try {
      await change("POST", endpoint(["login"]), method === "token" ? { token: secret } : { user, password: secret });
      onLogin();
    } catch (failure) {
      setError((failure as Error).message);
      setBusy(false);
    }
  }

  return (
    <form className="card login" onSubmit={submit}>
      <h1>Log in</h1>
      <Segmented aria-label="Log in with" choices={methods} value={method} onChange={setMethod} />
      {method === "password" && (
        <Field label="User">
          <TextInput autoFocus required autoComplete="username" value={user} onChange={setUser} />
        </Field>
      )}
      <Field label={method === "token" ? "Token" : "Password"}>
        <TextInput type="password" required autoComplete="current-password" value={secret} onChange={setSecret} />
      </Field>
      {!window.isSecureContext && (
        <Notice tone="warn">This connection is not encrypted. Others on the network can read your {method}.</Notice>
      )}
      {error && <Notice tone="bad">{error}</Notice>}
      <button className="button primary" aria-busy={isBusy}>{isBusy && <span className="spinner" />}Log in</button>
    </form>
  );
}

/** The user's name and role in the top bar. */
export function UserMenu({ login: { user, role, has_session } }: { login: Login }) {
  const label = `${user} (${role})`;
  const logOut = () => change("POST", endpoint(["logout"])).catch((error: Error) => showToast(error.message, "bad"));
  return (
    <>
      <span className="topbar-context" title={label}>{label}</span>
      {has_session && <button className="button logout" onClick={logOut}>Log out</button>}
    </>
  );
}
