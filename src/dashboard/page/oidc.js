// Logs in through the cluster's OpenID Connect provider, with the authorization code flow and PKCE (RFC 7636). The page keeps no
// token of the provider: it exchanges the ID token for a session.
import { sleep, startSession } from './api.js';

const ATTEMPT_KEY = 'login';
const TRIES_MAX = 20;
const redirectUri = `${location.origin}${location.pathname.replace(/\/?$/, '/')}`;

const base64url = (bytes) => btoa(String.fromCharCode(...new Uint8Array(bytes))).replace(/=/g, '').replace(/\+/g, '-').replace(/\//g, '_');
const randomWord = () => base64url(crypto.getRandomValues(new Uint8Array(32)));

// Resolves to { clientID, scope, authorizationEndpoint, tokenEndpoint }, or to undefined if there is no provider.
export async function findProvider() {
  const { login } = await (await fetch('/shoal/v1/oidc', { cache: 'no-store', credentials: 'omit' })).json();
  return login?.authorizationEndpoint?.startsWith('https://') && login.tokenEndpoint ? login : undefined;
}

export async function leaveForProvider({ clientID, scope, authorizationEndpoint, tokenEndpoint }) {
  const attempt = { clientID, tokenEndpoint, state: randomWord(), nonce: randomWord(), verifier: randomWord(), route: location.hash };
  const challenge = base64url(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(attempt.verifier)));
  const url = new URL(authorizationEndpoint);
  for (const [name, value] of Object.entries({ response_type: 'code', client_id: clientID, redirect_uri: redirectUri, scope, state: attempt.state,
    nonce: attempt.nonce, code_challenge: challenge, code_challenge_method: 'S256' })) url.searchParams.set(name, value);
  sessionStorage.setItem(ATTEMPT_KEY, JSON.stringify(attempt));
  location.assign(url);
}

async function redeem(code, { clientID, tokenEndpoint, verifier, nonce }) {
  const body = new URLSearchParams({ grant_type: 'authorization_code', code, client_id: clientID, redirect_uri: redirectUri, code_verifier: verifier });
  const response = await fetch(tokenEndpoint, { method: 'POST', body, credentials: 'omit', redirect: 'error' }).catch(() => {
    throw new Error(`The identity provider is unreachable, or does not allow requests from ${location.origin} (CORS).`);
  });
  const { id_token: idToken, error = `status ${response.status}` } = await response.json().catch(() => ({}));
  if (!idToken) throw new Error(`The identity provider has returned no ID token: ${error}.`);
  if (JSON.parse(atob(idToken.split('.')[1].replace(/-/g, '+').replace(/_/g, '/'))).nonce !== nonce) throw new Error('The ID token belongs to another login.');
  return idToken;
}

// Resolves to a session if the provider has sent the browser back, or else to undefined. It clears the query before it first waits.
export async function returnFromProvider() {
  const query = new URLSearchParams(location.search);
  if (!query.has('state')) return undefined;
  const attempt = JSON.parse(sessionStorage.getItem(ATTEMPT_KEY));
  sessionStorage.removeItem(ATTEMPT_KEY);
  history.replaceState(null, '', redirectUri + (attempt?.route ?? ''));
  // Anyone can send a link with a code of their own.
  if (query.get('state') !== attempt?.state) throw new Error('This login was not started in this tab. Log in again.');
  if (!query.has('code')) throw new Error(`The identity provider has denied the login: ${query.get('error')}.`);
  const idToken = await redeem(query.get('code'), attempt);
  for (let tries = 1; ; tries++) {
    try {
      return await startSession(idToken);
    } catch (error) {
      if (error.status !== 503 || tries === TRIES_MAX) throw error; // With 503, the node is fetching the provider's keys.
      await sleep(1000);
    }
  }
}
