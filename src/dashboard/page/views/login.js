// The login page, and the links that `shoal dashboard` prints.
import { useEffect, useState } from 'preact/hooks';
import { adoptSession, loginNotice, startSession, token } from '../api.js';
import { Logo } from '../components.js';
import { html } from '../known.js';
import { findProvider, leaveForProvider, returnFromProvider } from '../oidc.js';

const LINK_PREFIX = '#login=';

// A fragment is never sent to a server. It is also removed from the browser's history.
export async function followLoginLink() {
  if (!location.hash.startsWith(LINK_PREFIX)) return;
  const link = location.hash.slice(LINK_PREFIX.length);
  history.replaceState(null, '', '#/');
  try {
    const session = await startSession(link);
    // Anyone can send a link, so it must not replace a session unnoticed.
    if (!token.peek() || confirm(`Log in as ${session.user} instead?`)) adoptSession(session);
  } catch ({ status, message }) {
    loginNotice.value = status === 401 ? 'This link has expired or was already used. Run shoal dashboard again.' : message;
  }
}

export const finishSingleSignOn = () => returnFromProvider().then((session) => session && adoptSession(session), ({ message }) => { loginNotice.value = message; });

// The token is not in a password field: many password managers ignore the port, and would offer it to a tenant's page on this host.
export function Login() {
  const [busy, setBusy] = useState(false);
  const [provider, setProvider] = useState();
  useEffect(() => { findProvider().then(setProvider, () => {}); }, []); // Tokens work without it.
  const submit = async (event) => {
    event.preventDefault();
    setBusy(true);
    await startSession(event.target.elements.token.value.trim()).then(adoptSession, ({ status, message }) => {
      loginNotice.value = status === 401 ? 'The token is not valid. It may have expired or been revoked.' : message;
    });
    setBusy(false);
  };
  return html`<form class="login panel fields" onSubmit=${submit}><h1 class="brand"><${Logo} />Shoal</h1>
    ${loginNotice.value && html`<p class="error" role="alert">${loginNotice.value}</p>`}
    ${provider && html`<button type="button" class="primary" onClick=${() => leaveForProvider(provider)}>Use single sign-on</button>`}
    <label>Token<input name="token" required autofocus autocomplete="off" autocapitalize="off" spellcheck=${false} /></label>
    <button class=${provider ? '' : 'primary'} disabled=${busy}>Log in</button>
    <p class="description">Ask an administrator for a token from <code>shoal access create</code>, or use a ServiceAccount token.${' '}
      On a node, <code>shoal dashboard</code> prints a login link.</p></form>`;
}
